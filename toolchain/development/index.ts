/** The tools that only tests and benchmarks use. In the npm package, `bin/build.mjs` replaces this folder with an empty list. */
import { addOns } from './add-ons.ts';
import { argoRollouts } from './argo-rollouts.ts';
import { chromium } from './chromium.ts';
import { composeSpec } from './compose.ts';
import { dockerCompose, podman, slimRootFilesystem } from './container-engine.ts';
import { officialCniPlugins, officialRunc } from './container-runtime.ts';
import { qemu, debianPackagesForTests } from './debian-packages.ts';
import { exampleImages } from './example-images.ts';
import { etcd34, etcd35, etcd36, kubeadm, minio } from './existing-clusters.ts';
import { java } from './java.ts';
import { rootFilesystemWithKernel } from './kernel-root.ts';
import { kubernetesE2e, kubernetesE2eImages } from './kubernetes-e2e.ts';
import { maven } from './maven.ts';
import { metricsServer } from './metrics-server.ts';
import { ministack } from './ministack.ts';
import { packer } from './packer.ts';
import { pebble } from './pebble.ts';
import { postgresql, temporalServer, temporalSqlTool } from './temporal-cluster.ts';
import { temporalTestServer } from './temporal-test-server.ts';
import { temporalUi } from './temporal-ui.ts';
import type { Tool } from '../tool.ts';
import { zlint } from './zlint.ts';
import { nginx } from './nginx.ts';
import { traefik, wrk } from './traefik.ts';
import { stockRootFilesystem } from './stock-root.ts';

export const DEVELOPMENT_TOOLS = {
  'temporal-test-server': temporalTestServer,
  'temporal-server': temporalServer,
  'temporal-sql-tool': temporalSqlTool,
  'temporal-ui': temporalUi,
  postgresql,
  java,
  maven,
  'etcd-3.4': etcd34,
  'etcd-3.5': etcd35,
  'etcd-3.6': etcd36,
  kubeadm,
  minio,
  ministack,
  'test-packages': debianPackagesForTests,
  'kernel-root': rootFilesystemWithKernel,
  'stock-root': stockRootFilesystem,
  qemu,
  'official-runc': officialRunc,
  'official-cni-plugins': officialCniPlugins,
  chromium,
  'compose-spec': composeSpec,
  podman,
  'docker-compose': dockerCompose,
  'slim-root': slimRootFilesystem,
  zlint,
  pebble,
  'example-images': exampleImages,
  'add-ons': addOns,
  'metrics-server': metricsServer,
  'kubernetes-e2e': kubernetesE2e,
  'kubernetes-e2e-images': kubernetesE2eImages,
  'argo-rollouts': argoRollouts,
  packer,
  nginx,
  traefik,
  wrk,
} as const satisfies Record<string, Tool>;
