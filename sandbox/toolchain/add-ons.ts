/** The controllers of `examples/add-ons.yaml`: `charts/` as their projects have them, and `images.tar`, since tests reach no registry. */
import { cpSync, mkdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import { goParcel, moduleFolder } from './go-module.ts';
import { saveImages } from './save-images.ts';
import type { Parcel, Tool } from './tool.ts';

const NAME = 'add-ons';
/** Of the cloud controller, which follows that of Kubernetes. */
const VERSION = '1.36.2';

/** Each is the image `zonewright.dev/<name>:1`. */
const PROGRAMS = {
  'metrics-server': 'sigs.k8s.io/metrics-server/cmd/metrics-server',
  netpol: 'sigs.k8s.io/kube-network-policies/cmd',
  'cloud-controller': 'k8s.io/cloud-provider-aws/cmd/aws-cloud-controller-manager',
  'ebs-csi': 'github.com/kubernetes-sigs/aws-ebs-csi-driver/cmd',
  'csi-provisioner': 'github.com/kubernetes-csi/external-provisioner/v6/cmd/csi-provisioner',
};
const CHARTS = [
  'sigs.k8s.io/metrics-server@v0.9.0/charts/metrics-server',
  'sigs.k8s.io/kube-network-policies@v0.8.0/charts/kube-network-policies',
  'k8s.io/cloud-provider-aws@v1.36.2/charts/aws-cloud-controller-manager',
  'github.com/kubernetes-sigs/aws-ebs-csi-driver@v1.63.0/charts/aws-ebs-csi-driver',
];

const built = (binaries: Record<string, string>) =>
  goParcel({ name: NAME, version: VERSION, seconds: 900, binaries });

const parcel: Parcel = {
  ...built(PROGRAMS),
  make: async (folder, kitchen) => {
    const root = join(folder, 'root');
    mkdirSync(join(root, 'bin'), { recursive: true });
    // One by one: Go would call two of them "cmd".
    for (const [name, path] of Object.entries(PROGRAMS))
      await built({ [name]: path }).make(join(root, 'bin'), kitchen);
    const images = Object.keys(PROGRAMS).map((name) => [
      `zonewright.dev/${name}:1`,
      // Its chart names the program among the arguments.
      name === 'netpol' ? {} : { Entrypoint: [name] },
    ]);
    await saveImages(folder, root, Object.fromEntries(images), kitchen);
    for (const chart of CHARTS)
      cpSync(join(moduleFolder(), chart), join(folder, 'charts', basename(chart)), { recursive: true });
  },
};

export const addOns: Tool = {
  name: NAME,
  version: VERSION,
  source: { kind: 'parcel', parcel, file: 'images.tar' },
  install: `go install ${Object.values(PROGRAMS).join(' ')}`,
};
