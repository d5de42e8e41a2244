/**
 * Translates `docker_options`. An option that has an attribute in `services.yml` becomes that attribute, so the same
 * rules apply to both. Other options with a counterpart in Kubernetes become settings of the container or the pod. The
 * rest are refused.
 *
 * A service's version is a hash of the result, so a change to a translation rolls the services that use the option.
 */
import { InvalidInput } from '../../errors.ts';
import { nearestWord } from '../../text/spelling.ts';
import type { Container } from './attributes.ts';
import { DOCKER_SWITCHES, parseDockerOptions, type DockerOption } from './docker-command-line.ts';
import { DOCKER_OPTION_NAMES, REFUSALS, Refusal, TRANSLATIONS, type Draft } from './docker-translations.ts';
import type { DockerContainerSettings, DockerPodSettings } from '../kubernetes/docker-settings.ts';
import { serviceSchema, type ServiceSpec } from './service.ts';

export interface RefusedDockerOption {
  /** The index of the container. */
  readonly container: number;
  readonly option: string;
  readonly reason: string;
}

export type TranslatedContainer = Container & { readonly docker?: DockerContainerSettings };

export interface DockerTranslation {
  /** The containers with the attributes that their options amount to, and without `docker_options`. */
  readonly containers: readonly TranslatedContainer[];
  readonly pod: DockerPodSettings | undefined;
  readonly refused: readonly RefusedDockerOption[];
}

const ORDER = [...TRANSLATIONS.keys()];

export function translateDockerOptions(spec: ServiceSpec): DockerTranslation {
  const pod: DockerPodSettings = {};
  const refused: RefusedDockerOption[] = [];
  const containers = spec.containers.map((written, index): TranslatedContainer => {
    if (written.docker_options === undefined) return written;
    const { docker_options: _, ...container } = written;
    const draft: Draft = { spec, written, container, settings: {}, pod };
    const options = parseDockerOptions(written);
    const reasons = new Map(
      options
        .toSorted((a, b) => ORDER.indexOf(a.name) - ORDER.indexOf(b.name))
        .map((option) => [option, translate(option, draft)]),
    );
    for (const option of options) {
      const reason = reasons.get(option);
      if (reason !== undefined) refused.push({ container: index, option: option.written, reason });
    }
    return isEmpty(draft.settings) ? container : { ...container, docker: draft.settings };
  });
  return { containers, pod: isEmpty(pod) ? undefined : pod, refused };
}

const isEmpty = (settings: object): boolean => Object.keys(settings).length === 0;

/** Applies an option to the draft. Returns the reason if it is refused, which leaves the draft as it was. */
function translate({ name, value }: DockerOption, draft: Draft): string | undefined {
  if (name === '') return 'it is not an option of "docker run", or has an unclosed quote';
  if (DOCKER_SWITCHES.includes(name) && value !== 'true')
    return value === 'false' ? undefined : 'its value must be "true" or "false"';
  const translation = TRANSLATIONS.get(name);
  if (translation === undefined) return REFUSALS.get(name) ?? noCounterpart(name);
  if (value === undefined) return 'it needs a value';
  if (/\0|\p{Surrogate}/u.test(value)) return 'its value has a NUL character or is not valid Unicode';
  try {
    translation(value, draft);
    return undefined;
  } catch (error) {
    if (error instanceof Refusal) return error.message;
    throw error;
  }
}

function noCounterpart(name: string): string {
  const meant = DOCKER_OPTION_NAMES.has(name) ? undefined : nearestWord(name, DOCKER_OPTION_NAMES);
  return meant === undefined
    ? 'Kubernetes has no counterpart for it'
    : `"docker run" has no such option; did you mean "--${meant}"?`;
}

/** Returns the service with its `docker_options` replaced by the attributes that they amount to. */
export const withDockerOptionsAsAttributes = (spec: ServiceSpec): ServiceSpec => ({
  ...spec,
  containers: [...translateDockerOptions(spec).containers],
});

/**
 * Checks the `docker_options` of unparsed services. The schema accepts any option, because stored services can have refused ones.
 *
 * @throws {InvalidInput} naming each option that is refused, with the reason
 */
export function assertDockerOptionsTranslate(services: unknown, file: string): void {
  const issues = Object.entries(services ?? {}).flatMap(([name, service]) => {
    const spec = serviceSchema.safeParse(service).data;
    return (spec ? translateDockerOptions(spec).refused : []).map(({ container, option, reason }) => ({
      path: `${name}.containers[${container}].docker_options`,
      value: option,
      expected: reason.startsWith('expected ')
        ? reason.slice('expected '.length)
        : `options without this one: ${reason}`,
    }));
  });
  if (issues.length > 0) throw new InvalidInput(file, issues);
}

/** One sentence for each option of a stored service that is not applied. */
export const refusedDockerOptionNotes = (spec: ServiceSpec): string[] =>
  translateDockerOptions(spec).refused.map(
    ({ container, option, reason }) =>
      `${JSON.stringify(option)} in docker_options of container "${spec.containers[container]?.name}" is refused and has no effect: ${reason}`,
  );
