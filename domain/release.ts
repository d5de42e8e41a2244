/** The version in `package.json`, repeated because workflows cannot read files. Every resource is tagged with it. */
export const ZONEWRIGHT_VERSION = '0.8.0';
