/** The one way from any front end to an operation's checks and plan, which are in `requests/<type>.ts`. */
import { extname } from 'node:path';
import { InvalidInput } from '../domain/errors.ts';
import { inputLimitIssue } from '../domain/input/limits.ts';
import { ownProperty, parse } from '../domain/input/parse.ts';
import {
  operations,
  type OperationType,
  type ParsedShortInput,
  type ShortInput,
} from '../domain/operations.ts';
import type { OperationRequest } from './request.ts';
import type { PlanningOptions, RequestDependencies } from './sources.ts';
import { assertOperationHasZones, type NamedZones } from './zones/zones-only.ts';

export interface OperationModule<T extends OperationType = OperationType> {
  prepare(
    sources: RequestDependencies,
    input: ParsedShortInput<T>,
    options: PlanningOptions,
  ): Promise<OperationRequest<T> | OperationRequest<T>[]>;
  /** Repeats those safety checks of `prepare` that the operation's planner and workflow do not make themselves. */
  recheck?(sources: RequestDependencies, input: object, plan: unknown): Promise<void>;
}

/** Loads one module, so that planning one operation does not load the AWS clients of all. */
export const loadOperationModule = <T extends OperationType>(type: T): Promise<OperationModule<T>> =>
  import(`./requests/${type.replaceAll(/(?<=.)[A-Z]/g, '-$&').toLowerCase()}${extname(import.meta.url)}`);

/**
 * Validates a short input, checks that the operation is possible, and returns its plan. It changes nothing.
 *
 * @returns several requests only if `options.count` or `options.searchesZones` asks for them
 * @throws {InvalidInput} if the type or the input is invalid
 * @throws {ClientError} if the operation is not possible, for example because the zone does not exist
 */
export async function planOperations<T extends OperationType>(
  sources: RequestDependencies,
  type: T,
  shortInput: ShortInput<T>,
  options: Partial<PlanningOptions> = {},
): Promise<OperationRequest<T>[]> {
  const schema = ownProperty(operations, type)?.shortInput;
  if (schema === undefined) {
    const expected = `one of ${Object.keys(operations).join(', ')}`;
    throw new InvalidInput('the operation', [{ path: 'type', value: type, expected }]);
  }
  const { what = `the input of ${type}` } = options;
  const tooLarge = inputLimitIssue(shortInput);
  if (tooLarge !== undefined) throw new InvalidInput(what, [tooLarge]);
  const input = parse(schema, shortInput, what) as ParsedShortInput<T>;
  await assertOperationHasZones(sources, type, input as NamedZones);
  const planned = await (await loadOperationModule(type)).prepare(sources, input, { ...options, what });
  // In an operation id, a dot separates the workflow id from the run. Backup names contain dots, so replace them.
  return [planned].flat().map((request) => ({ ...request, id: request.id.replaceAll('.', '-') }));
}

export const planOperation = async <T extends OperationType>(
  sources: RequestDependencies,
  type: T,
  shortInput: ShortInput<T>,
): Promise<OperationRequest<T>> =>
  (await planOperations(sources, type, shortInput))[0] as OperationRequest<T>;
