/** Reads a service's `strategy` from an annotation, so that a rendered chart needs no services file. */
import { parse } from '../../domain/input/parse.ts';
import { labelOf, refusal, type ManifestObject, withIssuesIn } from './read.ts';
import { type ServiceStrategy, strategySchema } from '../../domain/services/spec/strategy.ts';
import { mapAt } from '../../domain/applications/references.ts';
import { printWarning } from '../../connections/warnings.ts';
import { printable } from '../../domain/text/printable.ts';
import { hasUrlCredentials, redactUrls } from '../../domain/text/url-credentials.ts';
import { parseYaml } from '../../domain/input/yaml.ts';

const STRATEGY_ANNOTATION = 'zonewright.dev/strategy';
const LOOKS_LIKE_A_SETTING = /^zonewright\.dev\/(canary|gate|metric|soak|strat)/;

/** Many charts can annotate only their pods, so the pod template counts too. @throws {InvalidInput} */
export function annotatedStrategyOf(deployment: ManifestObject): ServiceStrategy {
  const { [STRATEGY_ANNOTATION]: text, ...others } = {
    ...mapAt(deployment.object, 'spec.template.metadata.annotations'),
    ...mapAt(deployment.object, 'metadata.annotations'),
  };
  for (const key of Object.keys(others).filter((one) => LOOKS_LIKE_A_SETTING.test(one)))
    printWarning(
      `warning: ${labelOf(deployment)}: annotation ${printable(key)} has no effect; write it as ${STRATEGY_ANNOTATION}: "soak_seconds: 60"`,
    );
  if (text === undefined) return {};
  if (typeof text !== 'string')
    throw refusal(deployment, STRATEGY_ANNOTATION, text, 'YAML as text; begin it with "|"');
  // The pod template goes into the workflow's history.
  if (hasUrlCredentials(text))
    throw refusal(
      deployment,
      STRATEGY_ANNOTATION,
      redactUrls(text),
      'a URL without credentials, and "gate.auth"',
    );
  return withIssuesIn(`${labelOf(deployment)}: ${STRATEGY_ANNOTATION}`, () => {
    // The copy has no line numbers, which would count from the start of the annotation.
    const written = structuredClone(parseYaml(text, 'the manifests', strategySchema) ?? {});
    return parse(strategySchema, written, 'the manifests');
  });
}
