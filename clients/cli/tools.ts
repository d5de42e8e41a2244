/** Finds what recipes ask for by name: pinned tools, and the programs that run on machines. Loaded when it is asked for. */
import type { Progress, ToolName } from '../../toolchain/index.ts';
import type { ToolResolver } from '../recipes/sources.ts';
import type { Output } from '../terminal/output.ts';

const AGENTS = 'zonewright-agents';

/** @returns a function that gives the path of a tool, obtained where necessary */
export const toolResolver = (output: Output): ToolResolver => {
  const toolchain = () => import('../../toolchain/index.ts');
  let onProgress: ((progress: Progress) => void) | undefined;
  const pathOf = async (name: string) => {
    if (name === AGENTS) return (await import('../recipes/bundle-agents.ts')).bundleAgents();
    const { obtain, outlook } = await toolchain();
    onProgress ??= outlook((line) => output.progress(`tools: ${line}`));
    return obtain(name as ToolName, { onProgress, pinned: true });
  };
  return Object.assign(pathOf, {
    names: async () => [...Object.keys((await toolchain()).TOOLS), AGENTS],
  });
};
