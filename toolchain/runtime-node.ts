/** Gets a Node that can run zonewright, for the launcher. This file and all that it imports must work on Node 20. */
import { condaPackage } from './conda.ts';
import { obtainTool } from './engine.ts';
import { node, nodeFromNpm, prebuiltNodeJsPackage } from './node.ts';
import { versionAtLeast } from './on-path.ts';
import type { Tool } from './tool.ts';

const FILE = 'bin/node';

const conda = condaPackage({
  name: 'node',
  version: '26.10.0',
  packages: ['nodejs'],
  programs: [FILE],
  keepEnvironment: true,
});

const runtime: Tool = {
  name: 'node',
  version: node.version,
  onPath: { command: 'node', args: ['--version'], pattern: /^v(\S+)/, accepts: versionAtLeast('26') },
  source: { kind: 'packages', packages: [prebuiltNodeJsPackage, conda, nodeFromNpm], file: FILE },
};

/** @returns path of the executable @throws {ToolUnavailableError} */
export const obtainNodeJsExecutable = (): Promise<string> => obtainTool(runtime, () => undefined);
