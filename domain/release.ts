/** The version in `package.json`, repeated because workflows cannot read files. Every resource is tagged with it. */
export const ZONEWRIGHT_VERSION = '0.8.0';

/** The release before this one. It is the only one from which users can upgrade, and its machines are still supported. */
export const PREVIOUS_RELEASE = '0.7.0';

/** Whether the version `release` is older than `than`. Parts compare numerically, so `0.2.0` is older than `0.10.1`. */
export const isOlderRelease = (release: string, than: string): boolean =>
  release.localeCompare(than, 'en', { numeric: true }) < 0;
