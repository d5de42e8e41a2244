/** Compares the protected settings of an object or a pod. Each result completes "The release writes Job "x" …". */
import { containersOf, type PodSpec, podSpecSchema } from '../services/spec/deployment.ts';
import {
  protectedContainerSettings,
  protectedPodSettings,
  type ProtectedSetting,
} from './changeable-fields.ts';
import { podNeedsOf } from '../services/spec/zone-rules.ts';
import type { KubernetesObject } from '../zone/kubernetes/initial-resources.ts';
import { valueAt } from '../unknown-values.ts';

/** What a new pod or container must take over from its model. It may leave out the rest, such as a toleration. */
const CONFINING = /^(spec\.)?(serviceAccount|runtimeClassName|securityContext\.(appArmor|seLinux|seccomp))/;

export function settingsProblem(
  before: readonly ProtectedSetting[],
  after: readonly ProtectedSetting[],
  isNew = false,
): string | undefined {
  const lacking = (
    from: readonly ProtectedSetting[],
    other: readonly ProtectedSetting[],
  ): ProtectedSetting[] => {
    const texts = new Set(other.map(({ text }) => text));
    return from.filter(({ text }) => !texts.has(text));
  };
  const added = lacking(after, before).find(({ isHardening }) => !isHardening);
  const removed = lacking(before, after).find(
    ({ text, isHardening }) => !isNew || isHardening || CONFINING.test(text),
  );
  return (added && `with ${added.text}`) ?? (removed && `without ${removed.text}`);
}

/** There is no problem if there is none with one of several predecessors or models. */
export const leastProblem = (problems: readonly (string | undefined)[]): string | undefined =>
  problems.includes(undefined) ? undefined : problems[0];

export const podTemplateIn = (object: KubernetesObject): unknown =>
  valueAt(object, object.kind === 'CronJob' ? 'spec.jobTemplate.spec.template' : 'spec.template') ??
  undefined;

function podSettings(template: unknown, pod: PodSpec): ProtectedSetting[] {
  const written = podNeedsOf(pod).hostPaths.filter(({ readOnly }) => !readOnly);
  return [
    ...protectedPodSettings(template),
    ...written.map(({ path }) => ({ text: `a writable mount of ${path}`, isHardening: false })),
  ];
}

/** @param isNew true if `before` belongs to another workload, which serves as the model for a new one */
export function podTemplateProblem(before: unknown, after: unknown, isNew = false): string | undefined {
  const [was, pod] = [before, after].map(
    (template) => podSpecSchema.safeParse(valueAt(template, 'spec')).data,
  );
  if (was === undefined || pod === undefined) return 'with a pod template that cannot be checked';
  const ofContainers = containersOf(pod).map((container) => {
    const same = isNew ? undefined : containersOf(was).find(({ name }) => name === container.name);
    const problem = leastProblem(
      (same ? [same] : containersOf(was)).map((model) =>
        settingsProblem(protectedContainerSettings(model), protectedContainerSettings(container), !same),
      ),
    );
    return problem && `${problem} in container "${container.name}"`;
  });
  return (
    settingsProblem(podSettings(before, was), podSettings(after, pod), isNew) ?? ofContainers.find(Boolean)
  );
}
