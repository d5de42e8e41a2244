/** Types that describe a tool, its sources, and the progress reported while it is obtained. */
import type { Platform } from './platform.ts';

export interface ToolProgress {
  readonly tool: string;
  /** The current step, such as `building with Go`. */
  readonly message: string;
  /** Time since the tool was requested. */
  readonly elapsedMs: number;
  /** Typical CPU time of this step. */
  readonly seconds: number;
}

/** Progress message of a tool that is missing and has not started yet. */
export const PROGRESS_QUEUED = 'queued';
/** The last progress message of a tool. */
export const PROGRESS_READY = 'ready';

export interface ObtainOptions {
  /** Ignore PATH. An image must not depend on what happens to be installed on the computer that bakes it. */
  readonly pinned?: boolean;
  /** Where the tool will run. Default: on this computer. */
  readonly platform?: Platform;
  readonly onProgress?: (progress: ToolProgress) => void;
  readonly signal?: AbortSignal;
}

/** How to read the version of a command on PATH, and which versions are acceptable. */
export interface PathProbe {
  readonly command: string;
  readonly args: readonly string[];
  /** Matches the command's output. The first capture group is the version. */
  readonly pattern: RegExp;
  readonly accepts: (version: string) => boolean;
}

/** The helpers available to a package while it is downloaded or built. */
export interface BuildContext {
  /** The platform on which the tool will run. */
  readonly platform: Platform;
  readonly signal: AbortSignal | undefined;
  /** Reports progress. @param seconds processor time that the step usually takes; default: that of the previous step */
  report(message: string, seconds?: number): void;
  /** Path of another tool for this computer, obtained first if necessary. */
  obtainDependency(name: string): Promise<string>;
  run(command: string, args: readonly string[], options?: RunOptions): Promise<string>;
}

export interface RunOptions {
  readonly cwd?: string;
  readonly env?: Readonly<Record<string, string>>;
  /** The progress message to show while the command runs. */
  readonly message?: string;
  /** Lets the command finish even if the build is aborted. An interrupted dpkg has to be repaired by hand. */
  readonly uninterruptible?: boolean;
}

/** Sources of tools, in order of preference. PyPI and npm come last, as they hold mostly third-party repackagings. */
export const TOOL_SUPPLIERS = [
  'release',
  'Debian',
  'conda-forge',
  'Go build',
  'Maven',
  'PyPI',
  'npm',
] as const;

/** One way to download or build a tool's files. The result is cached under a hash of all its inputs. */
export interface ToolPackage {
  readonly name: string;
  readonly version: string;
  readonly from: (typeof TOOL_SUPPLIERS)[number];
  /** Typical CPU time to download or build it. */
  readonly seconds: number;
  /** True if it can be built for a platform other than the host's. */
  readonly crossPlatform?: boolean;
  /** The inputs that determine the contents, other than name, version and platform: lock files, flags, checksums. */
  cacheKey(context: BuildContext): Promise<readonly string[]>;
  /** Fills `folder`, which is renamed to `finalFolder` afterwards. */
  make(folder: string, context: BuildContext, finalFolder: string): Promise<void>;
}

export type ToolSource =
  /** The tool is `file` in the first of these packages that is cached or can be built. */
  | { readonly kind: 'packages'; readonly packages: readonly ToolPackage[]; readonly file: string }
  /** Debian packages that are installed on the host and provide `file`. */
  | {
      readonly kind: 'apt';
      readonly packages: readonly string[];
      readonly file: string;
      readonly seconds: number;
    };

export interface Tool {
  readonly name: string;
  /** The preferred version. A fallback package can have another one. */
  readonly version: string;
  readonly onPath?: PathProbe;
  readonly source: ToolSource;
}

/** A tool that cannot be obtained. The message has the cause for each source, and what the user can do. */
export class ToolUnavailableError extends Error {
  override readonly name = 'ToolUnavailableError';
  readonly exitCode = 2;
  readonly tool: string;
  /** True if it needs a program that zonewright cannot install: it has no source, or lacks root, apt or micromamba. */
  readonly needsInstallation: boolean;

  constructor(tool: Tool, causes: readonly string[], advice: string, needsInstallation = false) {
    const details = causes.map((cause) => `  ${cause.replaceAll('\n', '\n    ')}`);
    super(
      [`Cannot obtain "${tool.name}" ${tool.version}`, ...details, `  To continue, ${advice}.`].join('\n'),
    );
    this.tool = tool.name;
    this.needsInstallation = needsInstallation;
  }
}

/** A download has the wrong checksum. The file is discarded. */
export class ChecksumError extends Error {
  override readonly name = 'ChecksumError';
}
