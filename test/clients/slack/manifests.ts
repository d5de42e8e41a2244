/** Reads the app manifests in examples/slack-app, and lists the scopes that Slack's methods need. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';

export interface AppManifest {
  readonly features: {
    readonly slash_commands: ReadonlyArray<{ readonly command: string; readonly url?: string }>;
  };
  readonly oauth_config: { readonly scopes: { readonly bot: readonly string[] } };
  readonly settings: {
    readonly interactivity: { readonly is_enabled: boolean; readonly request_url?: string };
    readonly socket_mode_enabled: boolean;
    readonly token_rotation_enabled: boolean;
  };
}

export const readManifest = (name: 'http' | 'socket-mode'): AppManifest =>
  parse(
    readFileSync(join(import.meta.dirname, `../../../examples/slack-app/${name}.yaml`), 'utf8'),
  ) as AppManifest;

/** The bot scopes that each method needs, for public and private channels (https://docs.slack.dev/reference/methods). */
export const METHOD_SCOPES: Readonly<Record<string, readonly string[]>> = {
  'auth.test': [],
  'chat.postEphemeral': ['chat:write'],
  'chat.postMessage': ['chat:write'],
  'chat.update': ['chat:write'],
  'conversations.history': ['channels:history', 'groups:history'],
  'conversations.join': ['channels:join'],
  'conversations.replies': ['channels:history', 'groups:history'],
  'usergroups.users.list': ['usergroups:read'],
  'views.open': [],
};
