/** The dashboard's page frame, style sheet and shared pieces of markup. */
import { formatTime } from '../../domain/text/time.ts';
import { htmlPage } from '../pictures/page.ts';
import { escapeXml } from '../pictures/svg.ts';
import type { CommandOutput } from './commands.ts';

/** The colour of a status. The text beside it always says the same, for readers who cannot tell the colours apart. */
export type Tone = 'good' | 'warning' | 'bad' | 'neutral';

const STYLE = `
:root { --page: #f6f7f9; --card: #fff; --text: #1a202c; --muted: #566174; --line: #d9dee6; --link: #1d4ed8;
  --good: #166534; --good-back: #dcfce7; --warning: #854d0e; --warning-back: #fef3c7; --bad: #b91c1c; --bad-back: #fee2e2; }
@media (prefers-color-scheme: dark) {
  :root { --page: #11151c; --card: #1b212c; --text: #e5e9f0; --muted: #9aa6b8; --line: #333d4d; --link: #93c5fd;
    --good: #86efac; --good-back: #12351f; --warning: #fcd34d; --warning-back: #3d2e08; --bad: #fca5a5; --bad-back: #451616; }
}
body { max-width: 72rem; margin: 0 auto; padding: 0 1rem 2rem; background: var(--page); color: var(--text); line-height: 1.45; overflow-wrap: anywhere; }
a { color: var(--link); }
header { display: flex; flex-wrap: wrap; gap: 0 1rem; align-items: baseline; justify-content: space-between; padding: 1rem 0; border-bottom: 1px solid var(--line); }
header a { color: inherit; font-size: 1.25rem; font-weight: bold; text-decoration: none; }
h1 { font-size: 1.4rem; }
h2 { margin: 1.75rem 0 .6rem; font-size: 1.1rem; }
h3 { margin: 0; font-size: 1rem; }
p { margin: .4rem 0; }
pre, .card { padding: .8rem 1rem; background: var(--card); border: 1px solid var(--line); border-radius: .5rem; }
pre { font-size: .85rem; overflow-wrap: normal; }
pre.wrapped, .reason { white-space: pre-wrap; overflow-wrap: anywhere; }
.muted, dt, th { color: var(--muted); font-size: .875rem; font-weight: normal; }
.good { --tone: var(--good); --tone-back: var(--good-back); }
.warning { --tone: var(--warning); --tone-back: var(--warning-back); }
.bad { --tone: var(--bad); --tone-back: var(--bad-back); }
.neutral { --tone: var(--muted); --tone-back: var(--page); }
.badge { padding: .1rem .5rem; border-radius: 1rem; background: var(--tone-back); color: var(--tone); font-size: .85rem; font-weight: bold; white-space: nowrap; }
.card { border-left: .35rem solid var(--tone); }
.blocked { margin-bottom: .75rem; background: var(--tone-back); }
.title { display: flex; flex-wrap: wrap; gap: .25rem .75rem; align-items: baseline; justify-content: space-between; }
.zones { display: grid; gap: .75rem; grid-template-columns: repeat(auto-fill, minmax(min(20rem, 100%), 1fr)); }
dl { display: grid; grid-template-columns: max-content 1fr; gap: .35rem 1rem; align-items: baseline; margin: .6rem 0 0; }
dd { margin: 0; }
ul { margin: .6rem 0 0; padding-left: 1.1rem; font-size: .875rem; }
table { display: table; width: 100%; }
th, td { padding: .45rem 1rem .45rem 0; border-color: var(--line); }
td:first-child, td:last-child { white-space: normal; }
@media (max-width: 52rem) {
  thead, td:empty { display: none; }
  tr { display: flex; flex-wrap: wrap; gap: 0 .75rem; padding: .5rem 0; border-bottom: 1px solid var(--line); }
  td { padding: 0; border: 0; white-space: normal; }
  td:first-child, td:last-child { flex-basis: 100%; }
}`;

/** Renders a page that the browser reloads every `refreshSeconds`. */
export function page(title: string, parts: readonly string[], refreshSeconds: number): string {
  const updated = `Updated ${formatTime(new Date().toISOString())} UTC, reloads every ${refreshSeconds} s`;
  const header = `<header><a href="/">zonewright</a>${muted(updated)}</header>`;
  return htmlPage(title, [header, ...parts].join('\n'), { refreshSeconds, style: STYLE });
}

export const heading = (title: string): string => `<h2>${escapeXml(title)}</h2>`;
export const muted = (text: string): string => `<span class="muted">${escapeXml(text)}</span>`;
export const badge = (tone: Tone, text: string): string =>
  `<span class="badge ${tone}">${escapeXml(text)}</span>`;
export const anchor = (url: string, text: string): string =>
  `<a href="${escapeXml(url)}">${escapeXml(text)}</a>`;
export const pageLink = (noun: 'zones' | 'operations', name: string): string =>
  anchor(`/${noun}/${encodeURIComponent(name)}`, name);
export const NONE = '<p>None</p>';

/** A command's output with its columns aligned. Long lines scroll. */
export const preformatted = ({ text, said }: CommandOutput): string =>
  `<pre>${escapeXml(text || said)}</pre>`;
/** A command's output or error, with long lines wrapped. */
export const wrapped = ({ text, said }: CommandOutput): string =>
  `<pre class="wrapped">${escapeXml(text || said)}</pre>`;
