/** The version in `package.json`, repeated because workflows cannot read files. Every resource is tagged with it. */
export const ZONEWRIGHT_VERSION = '0.8.0';

/** The release before this one. It is the only one from which users can upgrade, and its machines are still supported. */
export const PREVIOUS_RELEASE = '0.7.0';

/** Whether the version `release` is older than `than`. Parts compare numerically, so `0.2.0` is older than `0.10.1`. */
export const isOlderRelease = (release: string, than: string): boolean =>
  release.localeCompare(than, 'en', { numeric: true }) < 0;

/** Whether two versions are one release, or its fixes: `0.8.0` and `0.8.1` are. An operation never moves to another release. */
export const isSameRelease = (one: string, other: string): boolean =>
  one.split('.', 2).join() === other.split('.', 2).join();

/** How the message begins that lists what keeps a release from taking over. */
export const UPGRADE_REFUSAL = 'Cannot change from zonewright';
