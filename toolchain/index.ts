/** The registry of external programs and files that images, the sandbox and the tests need. */
import { age } from './age.ts';
import { baseRootFilesystem } from './base-root.ts';
import { containerd, officialContainerd } from './containerd.ts';
import { coredns } from './coredns.ts';
import { debianPackages } from './debian-packages.ts';
import { type ToolLocation, locateTool, obtainTool } from './engine.ts';
import { etcd, etcdctl, etcdutl } from './etcd.ts';
import { go } from './go.ts';
import { haproxy } from './haproxy.ts';
import { helm } from './helm.ts';
import { kubernetesTools, SANDBOX_KUBERNETES } from './kubernetes.ts';
import { moto } from './moto.ts';
import {
  alertmanager,
  alertmanagerTemplates,
  journalUpload,
  nodeExporter,
  prometheus,
  victoriaLogs,
  vlagent,
} from './monitoring.ts';
import { node } from './node.ts';
import { oauth2Proxy } from './oauth2-proxy.ts';
import { lego } from './lego.ts';
import { promtool } from './promtool.ts';
import { skopeo } from './skopeo.ts';
import { temporal } from './temporal.ts';
import type { ObtainOptions, Tool } from './tool.ts';
import { unbound } from './unbound.ts';
import { versitygw } from './versitygw.ts';
import { DEVELOPMENT_TOOLS } from './development/index.ts';

export type { ObtainOptions, ToolProgress, Tool } from './tool.ts';
export { SANDBOX_KUBERNETES } from './kubernetes.ts';
export { createProgressEstimator } from './progress-estimate.ts';
export { ToolUnavailableError } from './tool.ts';

export const TOOLS = {
  go,
  temporal,
  etcd,
  etcdctl,
  etcdutl,
  ...kubernetesTools(SANDBOX_KUBERNETES),
  versitygw,
  moto,
  coredns,
  'oauth2-proxy': oauth2Proxy,
  unbound,
  haproxy,
  node,
  'debian-packages': debianPackages,
  'base-root': baseRootFilesystem,
  containerd,
  'official-containerd': officialContainerd,
  promtool,
  prometheus,
  lego,
  alertmanager,
  'alertmanager-templates': alertmanagerTemplates,
  'node-exporter': nodeExporter,
  'journal-upload': journalUpload,
  'victoria-logs': victoriaLogs,
  vlagent,
  skopeo,
  age,
  helm,
  ...DEVELOPMENT_TOOLS,
} as const satisfies Record<string, Tool>;

export type ToolName = keyof typeof TOOLS;

export interface ToolStatus {
  readonly name: ToolName;
  readonly version: string;
  /** Absent if the tool has not been obtained yet. */
  readonly located?: ToolLocation;
  /** Why the lookup failed, such as an environment variable that points to a missing file. */
  readonly problem?: string;
}

export interface ToolOptions extends ObtainOptions {
  /** Version of the Kubernetes programs. Default: `SANDBOX_KUBERNETES`. */
  readonly kubernetes?: string;
}

const lookup = (name: string): Tool | undefined => (TOOLS as Record<string, Tool>)[name];
const obtained = new Map<string, Promise<string>>();

/**
 * Path of the tool's executable, file or folder. The tool is downloaded or built first if necessary.
 *
 * @throws {ToolUnavailableError} with the cause for each source, and what the user can do
 */
export function obtainToolByName(name: ToolName, options: ToolOptions = {}): Promise<string> {
  const { pinned, platform, kubernetes = SANDBOX_KUBERNETES } = options;
  const tool: Tool = { ...TOOLS, ...kubernetesTools(kubernetes) }[name];
  const key = JSON.stringify([name, tool.version, pinned, platform]);
  const known = obtained.get(key);
  if (known) return known;
  const path = obtainTool(tool, lookup, options);
  obtained.set(key, path);
  path.catch(() => obtained.delete(key));
  return path;
}

/** Obtains tools concurrently. The first failure cancels the other downloads and builds, and is then thrown. */
export async function obtainAllTools<Name extends ToolName>(
  names: readonly Name[],
  options: ToolOptions = {},
): Promise<Record<Name, string>> {
  const failed = new AbortController();
  const signal = options.signal ? AbortSignal.any([options.signal, failed.signal]) : failed.signal;
  const pending = names.map(
    async (name) => [name, await obtainToolByName(name, { ...options, signal })] as const,
  );
  try {
    return Object.fromEntries(await Promise.all(pending)) as Record<Name, string>;
  } catch (error) {
    failed.abort();
    await Promise.allSettled(pending);
    throw error;
  }
}

/** Reports where each tool is, without obtaining any. */
export function getToolStatuses(): Promise<ToolStatus[]> {
  const names = Object.keys(TOOLS) as ToolName[];
  return Promise.all(
    names.map(async (name) => {
      const { version } = TOOLS[name];
      try {
        const located = await locateTool(TOOLS[name], lookup);
        if (located === undefined) return { name, version };
        return {
          name,
          version: located.version ?? version,
          located: { origin: located.origin, path: located.path },
        };
      } catch (error) {
        return { name, version, problem: error instanceof Error ? error.message : String(error) };
      }
    }),
  );
}
