/** The pages of the read-only dashboard. */
import pMap from 'p-map';
import { loadContext, temporalUiLink } from '../../connections/contexts.ts';
import { blockedOperationsLink } from '../../connections/temporal-ui.ts';
import { escapeXml } from '../pictures/svg.ts';
import { drawZone } from '../pictures/zone.ts';
import { documentOf, type CliCommandRunner } from './commands.ts';
import { anchor, heading, NONE, page, preformatted, wrapped } from './html.ts';
import { blockedOperationCard, operationsTable, type ListedOperation } from './operations.ts';
import { ZoneChecks } from './zone-checks.ts';
import { zoneCard, attachedClusterCard } from './zones.ts';
import { isAttachedClusterName } from '../../domain/attached-cluster.ts';

const REFRESH_SECONDS = 15;
/** Zone pages reload less often than other pages, because each reload queries the zone's Temporal worker. */
const ZONE_REFRESH_SECONDS = 60;
/** The home page lists at most this many operations in each section. */
const MOST_OPERATIONS = 50;

export class DashboardPages {
  readonly #run: CliCommandRunner;
  readonly #checks: ZoneChecks;
  readonly #backups: ZoneChecks;

  constructor(run: CliCommandRunner) {
    this.#run = run;
    this.#checks = new ZoneChecks(run);
    this.#backups = new ZoneChecks(run, ['etcd', 'backups']);
  }

  /** Renders the page for a URL path. Returns `undefined` for an unknown path. */
  async render(path: string): Promise<string | undefined> {
    if (path === '/') return this.#home();
    const [, noun, name] = /^\/(zones|operations)\/([^/]+)$/.exec(path) ?? [];
    if (name === undefined) return undefined;
    const wanted = decodeURIComponent(name);
    return noun === 'zones' ? this.#zone(wanted) : this.#operation(wanted);
  }

  async #home(): Promise<string> {
    const [blocked, zones, open, ended] = await Promise.all([
      this.#listed(['--state', 'blocked'], (operations) => this.#blockedCards(operations)),
      this.#zoneCards(),
      this.#listed([], (all) => operationsTable(all.filter(({ state }) => state !== 'blocked'))),
      this.#listed(['--since', '24h'], (all) => operationsTable(all.filter(({ endedAt }) => endedAt))),
    ]);
    const context = loadContext();
    const blockedUrl = blockedOperationsLink(context);
    const parts = [
      heading('Blocked operations'),
      blocked,
      blockedUrl === undefined ? '' : `<p>${anchor(blockedUrl, 'List them in the Temporal UI')}</p>`,
      heading('Zones'),
      zones,
      heading('Running operations'),
      open,
      heading('Ended in the last 24 hours'),
      ended,
    ];
    return page(`zonewright: ${context.environment.name}`, parts, REFRESH_SECONDS);
  }

  /** Runs `op list` with a filter, and renders its operations or its error. */
  async #listed(
    filter: readonly string[],
    render: (operations: readonly ListedOperation[]) => string | Promise<string>,
  ): Promise<string> {
    const output = await this.#run('op', 'list', '--limit', String(MOST_OPERATIONS + 1), ...filter);
    const operations = documentOf(output, 'operations/1')?.operations;
    if (operations === undefined) return wrapped(output);
    const html = await render(operations.slice(0, MOST_OPERATIONS));
    if (operations.length <= MOST_OPERATIONS) return html;
    return `${html}<p class="muted">There are more; see "zonewright op list --limit".</p>`;
  }

  async #blockedCards(operations: readonly ListedOperation[]): Promise<string> {
    const context = loadContext();
    const card = async (one: ListedOperation): Promise<string> => {
      const explained = documentOf(await this.#run('op', 'explain', '--', one.operation), 'explanation/1');
      return blockedOperationCard(one, explained, temporalUiLink(context, one));
    };
    return (await pMap(operations, card, { concurrency: 4 })).join('\n') || NONE;
  }

  async #zoneCards(): Promise<string> {
    const [output, scheduled] = await Promise.all([this.#run('zone', 'list'), this.#run('schedule', 'list')]);
    const { zones, attached = [] } = documentOf(output, 'zones/1') ?? {};
    if (zones === undefined) return wrapped(output);
    if (zones.length + attached.length === 0) return NONE;
    const schedules = documentOf(scheduled, 'schedules/1')?.schedules;
    const cards = await Promise.all([
      ...zones.map(async (one) =>
        zoneCard(one, one.state === 'active' ? await this.#checks.latest(one.zone) : undefined, schedules),
      ),
      ...attached.map(async (one) =>
        attachedClusterCard(one, await this.#backups.latest(one.name), schedules),
      ),
    ]);
    return `<div class="zones">${cards.join('\n')}</div>`;
  }

  async #zone(zone: string): Promise<string> {
    const [shown, backups] = await Promise.all([
      this.#run('zone', 'show', '--', zone),
      this.#run('etcd', 'backups', '--', zone),
    ]);
    const found = documentOf(shown, 'zone/1');
    const stored = [heading('Backups'), preformatted(backups)];
    // An attached cluster has only backups.
    const withoutZone =
      isAttachedClusterName(zone) && documentOf(backups, 'backups/1') ? stored : [wrapped(shown)];
    const parts =
      found === undefined
        ? withoutZone
        : [drawZone(found, found), heading('Status'), preformatted(shown), ...stored];
    return page(zone, [`<h1>${escapeXml(zone)}</h1>`, ...parts], ZONE_REFRESH_SECONDS);
  }

  async #operation(operation: string): Promise<string> {
    const [picture, explained] = await Promise.all([
      this.#run('op', 'show', '--timeline=svg', '--', operation),
      this.#run('op', 'explain', '--', operation),
    ]);
    const parts = [`<h1>${escapeXml(operation)}</h1>`, wrapped(explained), picture.text];
    return page(operation, parts, REFRESH_SECONDS);
  }
}
