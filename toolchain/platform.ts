/** The operating system and processor that a program runs on, in the names that Go and most release files use. */
export interface Platform {
  /** The operating system, such as `linux` or `darwin`. */
  readonly os: string;
  /** The CPU architecture, such as `amd64` or `arm64`. */
  readonly arch: string;
}

export const thisPlatform = (): Platform => ({
  os: process.platform,
  arch: process.arch === 'x64' ? 'amd64' : process.arch,
});

/** The platform of an image, from the architecture as EC2 names it. */
export const imagePlatform = (architecture: 'x86_64' | 'arm64'): Platform => ({
  os: 'linux',
  arch: architecture === 'x86_64' ? 'amd64' : 'arm64',
});

/** Formats a platform as `<os>-<arch>`, such as `linux-amd64`. */
export const platformName = ({ os, arch }: Platform): string => `${os}-${arch}`;

export const isThisPlatform = (platform: Platform): boolean =>
  platformName(platform) === platformName(thisPlatform());
