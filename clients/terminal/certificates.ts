/** The expiry of a zone's certificates, as `zone show` and `zone health` print it. */
import { DAY } from '../../domain/durations.ts';
import { expiryProblems, type ZoneCertificates } from '../../domain/pki/expiry.ts';
import { formatTable } from '../../planning/text/table.ts';

const MOST_UNCHECKED = 3;

export function certificateLines(certificates: ZoneCertificates): string[] {
  const { earliest, unchecked } = certificates;
  const rows = earliest.map(({ kind, name, expiresAt, state }) => [
    kind,
    name,
    expiresAt.slice(0, 10),
    state === 'expired' ? 'expired' : String(Math.floor((Date.parse(expiresAt) - Date.now()) / DAY)),
  ]);
  const more = unchecked.length - MOST_UNCHECKED;
  const lines = [
    ...(rows.length === 0 ? [] : [formatTable(['certificates', 'first to expire', 'on', 'days left'], rows)]),
    ...expiryProblems(certificates, 'expiring').map((problem) => `warning: ${problem}`),
    ...unchecked.slice(0, MOST_UNCHECKED).map((reason) => `expiry not checked: ${reason}`),
    ...(more > 0 ? [`expiry not checked: ${more} more sources of certificates`] : []),
  ];
  return lines.length === 0 ? [] : ['', ...lines];
}
