/** The app manifests in examples/slack-app must grant what the bot uses, and nothing more. */
import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { SLASH_COMMAND } from '../../../clients/slack/handlers.ts';
import { SLACK_EVENTS_PATH } from '../../../clients/slack/transport.ts';
import { METHOD_SCOPES, readManifest } from './manifests.ts';

const source = globSync(join(import.meta.dirname, '../../../clients/slack/*.ts'))
  .map((file) => readFileSync(file, 'utf8'))
  .join('\n');
/** Calls such as `slack.chat.update(` and `app.client.views.open(`. */
const methods = new Set(source.match(/(?<=(?:slack|app\.client)\s*\.)\w+(?:\.\w+)+(?=\s*\()/g));

test('the table of scopes lists exactly the methods that the bot calls', () => {
  assert.deepEqual([...methods].toSorted(), Object.keys(METHOD_SCOPES).toSorted());
});

for (const name of ['http', 'socket-mode'] as const) {
  test(`the ${name} manifest has the bot's scopes, command and settings`, () => {
    const { features, oauth_config: oauth, settings } = readManifest(name);
    const needed = new Set(['commands', ...[...methods].flatMap((method) => METHOD_SCOPES[method] ?? [])]);
    assert.deepEqual(oauth.scopes.bot.toSorted(), [...needed].toSorted());
    const url = name === 'http' ? `https://zonewright.example.com${SLACK_EVENTS_PATH}` : undefined;
    assert.deepEqual(
      features.slash_commands.map((one) => [one.command, one.url]),
      [[SLASH_COMMAND, url]],
    );
    assert.deepEqual([settings.interactivity.is_enabled, settings.interactivity.request_url], [true, url]);
    assert.equal(settings.socket_mode_enabled, name === 'socket-mode');
    // The bot reads its token once, so the token must not expire.
    assert.equal(settings.token_rotation_enabled, false);
  });
}
