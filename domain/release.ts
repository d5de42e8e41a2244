/** The version of zonewright, as `package.json` has it: workflows read no files. All that is made bears it as a tag. */
export const RELEASE = '0.3.0';
