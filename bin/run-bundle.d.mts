export function isBundled(args: readonly string[], env?: NodeJS.ProcessEnv): boolean;
export function runBundle(folder: string, cacheFolder: string): Promise<void>;
