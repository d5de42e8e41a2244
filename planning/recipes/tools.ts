/** Resolves the tools and machine agents that recipes refer to by name. The toolchain is loaded on first use. */
import type { ToolProgress, ToolName } from '../../toolchain/index.ts';
import { imagePlatform } from '../../toolchain/platform.ts';
import type { ToolResolver } from './sources.ts';

export const AGENTS = 'zonewright-agents';

type Toolchain = typeof import('../../toolchain/index.ts');
export const loadToolchain = (): Promise<Toolchain> => import('../../toolchain/index.ts');
export const toolNames = async (): Promise<readonly string[]> => [
  ...Object.keys((await loadToolchain()).TOOLS),
  AGENTS,
];

/** @returns a function that returns a tool's path, downloading or building the tool if necessary */
export const toolResolver = (output: { readonly progress: (line: string) => void }): ToolResolver => {
  let onProgress: ((progress: ToolProgress) => void) | undefined;
  const pathOf: ToolResolver = async (name, image) => {
    if (name === AGENTS) {
      const { bundleAgents } = await import('./bundle-agents.ts');
      return bundleAgents(image && { architecture: image.architecture });
    }
    const { obtainToolByName, createProgressEstimator } = await loadToolchain();
    onProgress ??= createProgressEstimator((line) => output.progress(`tools: ${line}`));
    const target = image && { platform: imagePlatform(image.architecture), kubernetes: image.kubernetes };
    return obtainToolByName(name as ToolName, { onProgress, pinned: true, ...target });
  };
  return Object.assign(pathOf, { names: toolNames });
};
