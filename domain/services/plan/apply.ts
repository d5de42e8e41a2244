import { canonicalJson, sha256Hex } from '../../hash.ts';
import {
  changeRequest,
  changeText,
  isRoll,
  planChange,
  type Adjustment,
  type ServiceChange,
} from './change.ts';
import { changesText } from './difference.ts';
import { definitionsOf, mustBeFree } from './free-names.ts';
import { endpointsIn } from '../spec/endpoints.ts';
import type { ZoneState } from './zone-state.ts';
import { instancesText } from '../state/instances.ts';
import { nodesText } from './placement.ts';
import type { Placement } from '../../resources/service-placement.ts';
import type { Generation, Running } from '../state/record.ts';
import type { RollOptions, RollPlan } from './roll.ts';
import { withoutHandler } from '../kubernetes/shape.ts';
import type { ServicesSpec } from '../spec/spec.ts';

export interface Removal {
  readonly service: string;
  readonly generations: readonly Generation[];
}

/** Everything that brings a zone's services to what a file says. Plain JSON. */
export interface ApplyPlan {
  readonly zone: string;
  readonly rolls: readonly RollPlan[];
  readonly adjustments: readonly Adjustment[];
  readonly unchanged: readonly string[];
  /** Where those run that are not changed, as far as that is known. */
  readonly placements: Readonly<Record<string, Placement>>;
  /** What is written of a service and does nothing, or not what one would think: a sentence each. */
  readonly notes: Readonly<Record<string, readonly string[]>>;
  /** How the specifications of services that change differ from what was applied last. */
  readonly changes: Readonly<Record<string, readonly string[]>>;
  /** Services that the file does not name; taken away only where that was asked for. */
  readonly gone: readonly Removal[];
  readonly prune: boolean;
  readonly hash: string;
}

/** The same by the names of services. */
export interface ApplyOutline {
  readonly rolls: readonly string[];
  readonly adjustments: readonly string[];
  readonly unchanged: readonly string[];
  readonly gone: readonly string[];
  readonly hash: string;
}

export const outlineOf = ({ rolls, adjustments, unchanged, gone, hash }: ApplyPlan): ApplyOutline => {
  const names = (parts: readonly { readonly service: string }[]) => parts.map(({ service }) => service);
  return { rolls: names(rolls), adjustments: names(adjustments), unchanged, gone: names(gone), hash };
};

/** Services that a plan changes. */
export const changedBy = ({ rolls, adjustments, gone }: ApplyOutline, prune: boolean): string[] => [
  ...rolls,
  ...adjustments,
  ...(prune ? gone : []),
];

export interface ApplyRequest {
  readonly ground: ZoneState;
  readonly services: ServicesSpec;
  readonly running: Readonly<Record<string, Running>>;
  readonly options: RollOptions;
  readonly prune: boolean;
  /** Names of the services that it is about; all without it. */
  readonly only?: readonly string[] | undefined;
}

/** @throws {InvalidInput} when something would run nowhere, or be reached by what another service has */
export function planApply(request: ApplyRequest): ApplyPlan {
  const { ground, running, options, prune, only } = request;
  const services = endpointsIn(ground, request.services);
  const isMeant = (service: string) => only === undefined || only.includes(service);
  const rolls: RollPlan[] = [];
  const adjustments: Adjustment[] = [];
  const unchanged: string[] = [];
  const named = Object.entries(services).filter(([service]) => isMeant(service));
  for (const [service, spec] of named.toSorted(([a], [b]) => (a < b ? -1 : 1))) {
    const change = planChange(changeRequest(ground, { service, spec, options }, running[service]));
    if (change === undefined) unchanged.push(service);
    else if (isRoll(change)) rolls.push(change);
    else adjustments.push(change);
  }
  mustBeFree(
    ground.zone,
    Object.fromEntries([...rolls, ...adjustments].map(({ service, definition }) => [service, definition])),
    definitionsOf({ ...ground.recorded, ...running }),
  );
  const gone = Object.entries(running)
    .filter(
      ([service, { generations }]) =>
        isMeant(service) && generations.length > 0 && !named.some(([name]) => name === service),
    )
    .map(([service, { generations }]) => ({ service, generations }))
    .toSorted((a, b) => (a.service < b.service ? -1 : 1));
  const plan = {
    zone: ground.zone,
    rolls,
    adjustments,
    unchanged,
    gone,
    prune,
    placements: placementsOf(ground, unchanged),
    notes: notesOf(ground, Object.fromEntries(named), [...rolls, ...adjustments]),
    changes: Object.fromEntries(
      [...rolls, ...adjustments].map(({ service, spec }) => [
        service,
        changesText(ground.recorded[service]?.spec, spec),
      ]),
    ),
  };
  return { ...plan, hash: sha256Hex(canonicalJson(plan)) };
}

/** Services that have none are left out. */
function notesOf(
  { publicPorts }: ZoneState,
  services: ServicesSpec,
  changes: readonly ServiceChange[],
): ApplyPlan['notes'] {
  const closed = changes.flatMap(({ service, definition: { hostPort } }) =>
    hostPort === undefined || publicPorts.includes(hostPort) ? [] : [[service, hostPort] as const],
  );
  const ports = new Map(closed);
  const all = Object.entries(services).map(([service, spec]) => {
    const port = ports.get(service);
    const unheard = `${service}: port ${port} is not among the border's publicPorts, so nobody outside reaches it`;
    return [service, [...withoutHandler(service, spec), ...(port === undefined ? [] : [unheard])]] as const;
  });
  return Object.fromEntries(all.filter(([, said]) => said.length > 0));
}

const placementsOf = ({ recorded }: ZoneState, services: readonly string[]): ApplyPlan['placements'] =>
  Object.fromEntries(
    services.flatMap((service) => {
      const placement = recorded[service]?.placement;
      return placement === undefined ? [] : [[service, placement]];
    }),
  );

/** A plan as a person reads it before approving it. */
export function applyText(plan: ApplyPlan, ground: ZoneState): string {
  const { rolls, adjustments, unchanged, placements, notes, gone, prune } = plan;
  const whereIs = (service: string) =>
    `${service}${placements[service] ? ` (on ${nodesText(placements[service])})` : ''}`;
  const lines = [
    ...[...rolls, ...adjustments].map((one) => changeText(one, ground.recorded[one.service]?.spec)),
    ...(unchanged.length > 0 ? [`as they are: ${unchanged.map(whereIs).join(', ')}`] : []),
    ...gone.map(({ service, generations }) =>
      prune
        ? `${service}: ${generations.map((one) => instancesText(service, one)).join(', ')} go: withdrawn, drained, stopped`
        : `${service}: runs, and the file does not name it; --prune stops it`,
    ),
    ...Object.values(notes)
      .flat()
      .map((line) => `note: ${line}`),
  ];
  return [...lines, `plan ${plan.hash.slice(0, 12)}`].join('\n');
}

export const changesAnything = ({ rolls, adjustments, gone, prune }: ApplyPlan): boolean =>
  rolls.length + adjustments.length + (prune ? gone.length : 0) > 0;
