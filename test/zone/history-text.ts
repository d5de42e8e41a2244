/** All payloads in a workflow history, or in a part of one, as one string to search. */
export const textIn = (part: unknown): string =>
  part instanceof Uint8Array
    ? Buffer.from(part).toString()
    : typeof part === 'object'
      ? Object.values(part ?? {})
          .map(textIn)
          .join('')
      : String(part);
