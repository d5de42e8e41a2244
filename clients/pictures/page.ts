import { escapeXml } from './svg.ts';

interface PageOptions {
  /** The interval at which the browser reloads the page. */
  readonly refreshSeconds?: number;
  /** CSS rules that add to the basic ones. */
  readonly style?: string;
}

/** Renders a self-contained HTML page. */
export const htmlPage = (
  title: string,
  body: string,
  { refreshSeconds, style = '' }: PageOptions = {},
): string => `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">${refreshSeconds === undefined ? '' : `\n<meta http-equiv="refresh" content="${refreshSeconds}">`}
<title>${escapeXml(title)}</title>
<style>
:root { color-scheme: light dark; font-family: Helvetica, Arial, 'Liberation Sans', sans-serif; }
body { margin: 2rem; }
svg { max-width: 100%; height: auto; }
table { border-collapse: collapse; display: block; overflow-x: auto; }
th, td { padding: .3rem 1.2rem .3rem 0; text-align: left; vertical-align: top; white-space: nowrap; border-bottom: 1px solid #94a3b8; }
pre { overflow-x: auto; }${style}
</style>
</head>
<body>
${body}
</body>
</html>
`;
