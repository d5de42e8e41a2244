import type { Tool } from '../tool.ts';
import { developmentGoPackage } from './go-module.ts';

const VERSION = '1.8.5';
const PROJECT = 'github.com/argoproj/argo-rollouts';

/** The Argo Rollouts controller. Only `npm run bench -- hollow-roll` uses it, as a comparison. */
export const argoRollouts: Tool = {
  name: 'argo-rollouts',
  version: VERSION,
  source: {
    kind: 'packages',
    file: 'rollouts-controller',
    packages: [
      developmentGoPackage({
        name: 'argo-rollouts',
        version: VERSION,
        seconds: 240,
        binaries: { 'rollouts-controller': `${PROJECT}/cmd/rollouts-controller` },
      }),
    ],
  },
};
