/** A context file. */

/**
 * Releases up to 0.2.0 accepted a `temporal.ui` such as "localhost:8233", which is read as an HTTP URL. A URL with another
 * scheme gives no links.
 */
export function withHttpUiUrl<T extends { readonly ui?: string }>(
  temporal: T,
): Omit<T, 'ui'> & { ui?: string } {
  const { ui, ...others } = temporal;
  if (ui === undefined || /^https?:/i.test(ui)) return temporal;
  return /^[\w.-]+:\d+(\/|$)/.test(ui) ? { ...others, ui: `http://${ui}` } : others;
}
