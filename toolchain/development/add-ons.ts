/**
 * Builds the add-ons in `examples/add-ons.yaml`: their upstream `charts/`, and `images.tar` because tests have no registry.
 * metrics-server is a separate tool.
 */
import { cpSync } from 'node:fs';
import { basename, join } from 'node:path';
import { goModuleCacheFolder } from '../go-module.ts';
import { unpackDebianPackages, DEBIAN_SUITE } from '../debian-archive.ts';
import { installFromPipLockFile, requirePython, readPipLockFile } from '../python.ts';
import { writeContainerImagesTar } from './save-images.ts';
import type { ToolPackage, Tool } from '../tool.ts';
import { developmentGoPackage } from './go-module.ts';

const NAME = 'add-ons';
/** The cloud controller's version, which tracks the Kubernetes version. */
const VERSION = '1.36.2';

/** Each program becomes the image `zonewright.dev/<name>:1`. */
const PROGRAMS = {
  'cloud-controller': 'k8s.io/cloud-provider-aws/cmd/aws-cloud-controller-manager',
  'aws-ebs-csi-driver': 'github.com/kubernetes-sigs/aws-ebs-csi-driver/cmd',
  'csi-provisioner': 'github.com/kubernetes-csi/external-provisioner/v6/cmd/csi-provisioner',
  'csi-attacher': 'github.com/kubernetes-csi/external-attacher/v4/cmd/csi-attacher',
  'csi-registrar': 'github.com/kubernetes-csi/node-driver-registrar/cmd/csi-node-driver-registrar',
  livenessprobe: 'github.com/kubernetes-csi/livenessprobe/cmd/livenessprobe',
};
/** The EBS driver's formatting and mount tools, and Python for the dashboard. */
const PACKAGES = ['e2fsprogs', 'mount', 'util-linux', 'python3'];
/** The Python version of the Debian release that the add-on images are built from. */
const PYTHON = '3.11';
const DASHBOARD = 'kube-web-view';
const DASHBOARD_LOCK = join(import.meta.dirname, 'python', DASHBOARD);

const IMAGES = {
  ...Object.fromEntries(
    Object.keys(PROGRAMS).map((name) => [
      `zonewright.dev/${name}:1`,
      { Env: ['PATH=/bin:/sbin'], Entrypoint: [name] },
    ]),
  ),
  // Uses the upstream image name, so the upstream manifest applies unchanged.
  [`hjacobs/${DASHBOARD}:21.2.0`]: {
    Env: ['PYTHONPATH=/packages'],
    Entrypoint: ['/usr/bin/python3', '-m', 'kube_web'],
  },
};
const CHARTS = [
  'k8s.io/cloud-provider-aws@v1.36.2/charts/aws-cloud-controller-manager',
  'github.com/kubernetes-sigs/aws-ebs-csi-driver@v1.63.0/charts/aws-ebs-csi-driver',
];

const built = (binaries: Record<string, string>) =>
  developmentGoPackage({ name: NAME, version: VERSION, seconds: 900, binaries });

const imagesAndCharts: ToolPackage = {
  ...built(PROGRAMS),
  cacheKey: async (context) => [
    ...(await built(PROGRAMS).cacheKey(context)),
    DEBIAN_SUITE,
    ...PACKAGES,
    readPipLockFile(DASHBOARD_LOCK),
    JSON.stringify(IMAGES),
  ],
  make: async (folder, context, finalFolder) => {
    const root = join(folder, 'root');
    await unpackDebianPackages(PACKAGES, root, context);
    await installFromPipLockFile(
      DASHBOARD_LOCK,
      join(root, 'packages'),
      await requirePython(context),
      context,
      PYTHON,
    );
    // Build one at a time, because Go would name two of the binaries "cmd".
    for (const [name, path] of Object.entries(PROGRAMS))
      await built({ [name]: path }).make(join(root, 'bin'), context, finalFolder);
    await writeContainerImagesTar(folder, root, IMAGES, context);
    for (const chart of CHARTS)
      cpSync(join(goModuleCacheFolder(), chart), join(folder, 'charts', basename(chart)), {
        recursive: true,
      });
  },
};

export const addOns: Tool = {
  name: NAME,
  version: VERSION,
  source: { kind: 'packages', packages: [imagesAndCharts], file: 'images.tar' },
};
