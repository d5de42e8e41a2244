/** The options of a test or suite that only root can run. */
export const AS_ROOT = { skip: process.getuid?.() !== 0 && 'needs root' };
