import { obtainOptionalTool } from '../toolchain/development/optional.ts';
import type { ToolName } from '../toolchain/index.ts';

/** The `skip` option of a test or suite that needs optional tools: false when all are available, else the reason. */
export async function skipWithout(...names: readonly ToolName[]): Promise<string | false> {
  for (const name of names) {
    const tool = await obtainOptionalTool(name);
    if ('unavailable' in tool) return `needs the optional tool ${name}: ${tool.unavailable}`;
  }
  return false;
}
