/**
 * Builds the Dockerfile's `backup` stage, and runs it with Podman as the CronJob of `etcd attach --cron-job` says. A real
 * API server validates that CronJob. The base image is a stand-in, and the build takes the tools from the cache.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { parseAllDocuments } from 'yaml';
import { obtainAllTools, TOOLS } from '../../toolchain/index.ts';
import { startKubeadmCluster } from '../attached/kubeadm.ts';
import { attachCommand, ClusterUser } from '../attached/user.ts';
import { CREDENTIALS, openTestStore } from '../machine/stand-ins.ts';
import { skipWithout } from '../optional-tools.ts';
import { ContainerEngine } from './compose/engine.ts';
import { buildImage, qualified } from './compose/images.ts';
import { buildNodeStandIn } from './compose/node-image.ts';

const IMAGE = 'zonewright-backup:test';

/** Returns the arguments of `podman run` for what a kubelet would make of the pod. */
function podmanArguments(folder, pod, { configMap, secrets }) {
  const [{ image, args, env, envFrom, resources, securityContext, volumeMounts }] = pod.containers;
  const sourceOf = ({ name, configMap: fromMap, secret, hostPath }) => {
    if (hostPath) return hostPath.path;
    const files = secret
      ? Object.entries(secrets[secret.secretName])
      : (fromMap?.items ?? []).map(({ key, path }) => [path, configMap.data[key]]);
    mkdirSync(join(folder, name));
    for (const [path, text] of files) {
      mkdirSync(dirname(join(folder, name, path)), { recursive: true });
      writeFileSync(join(folder, name, path), text, { mode: secret?.defaultMode });
    }
    return join(folder, name);
  };
  const variables = [
    ...env.map(({ name, value }) => [name, value]),
    ...Object.entries(secrets[envFrom[0].secretRef.name]),
  ];
  return [
    `--network=${pod.hostNetwork ? 'host' : 'none'}`,
    `--user=${securityContext.runAsUser}`,
    `--read-only=${securityContext.readOnlyRootFilesystem}`,
    '--read-only-tmpfs=false',
    `--cap-drop=${securityContext.capabilities.drop}`,
    '--security-opt=no-new-privileges',
    `--memory=${resources.limits.memory.replace('Mi', 'm')}`,
    `--cpus=${resources.limits.cpu}`,
    ...variables.map(([name, value]) => `--env=${name}=${value}`),
    ...volumeMounts.map(
      ({ name, mountPath, readOnly }) =>
        `--volume=${sourceOf(pod.volumes.find((one) => one.name === name))}:${mountPath}${readOnly ? ':ro' : ''}`,
    ),
    image,
    ...args,
  ];
}

test(
  'the image backs up a real etcd, as the CronJob runs it',
  { skip: await skipWithout('podman') },
  async (t) => {
    const folder = mkdtempSync(join(tmpdir(), 'zonewright-backup-image-'));
    const engine = await ContainerEngine.start(join(folder, 'engine'));
    t.after(() => engine.stop().finally(() => rmSync(folder, { recursive: true, force: true })));
    mkdirSync(join(folder, 'tools'));
    for (const [name, path] of Object.entries(await obtainAllTools(['temporal', 'etcd', 'etcdutl'])))
      copyFileSync(path, join(folder, 'tools', name));
    await buildNodeStandIn(engine, qualified(`node:${TOOLS.node.version}-bookworm-slim`));
    await buildImage(engine, 'backup', IMAGE, [`--volume=${folder}/tools:/usr/local/sbin:ro`]);

    const [cluster, store, user] = [await startKubeadmCluster(), await openTestStore(), new ClusterUser()];
    t.after(() => Promise.all([cluster.stop(), store[Symbol.asyncDispose](), user.close()]));
    const key = randomBytes(32).toString('base64');
    writeFileSync(join(user.folder, 'backup.key'), key);
    const attach = [...attachCommand(cluster, store), '--key-file=backup.key', '--cron-job'];
    await user.refused(/without --image/, ...attach);
    await user.refused(/Cannot use --cron-job "\* \* \* \* \*"/, ...attach, '* * * * *', '--image=a');
    const yaml = await user.good(...attach, `--image=${qualified(IMAGE)}`);
    assert.ok(!yaml.includes(key) && !yaml.includes(CREDENTIALS.secretAccessKey));
    writeFileSync(join(folder, 'cron-job.yaml'), yaml);
    await cluster.kubectl(
      'apply',
      '--validate=strict',
      '--warnings-as-errors',
      '-f',
      join(folder, 'cron-job.yaml'),
    );

    const [configMap, cronJob] = parseAllDocuments(yaml, { version: '1.1' }).map((document) =>
      document.toJS(),
    );
    const secrets = {
      'zonewright-backup-prod': {
        AWS_ACCESS_KEY_ID: CREDENTIALS.accessKeyId,
        AWS_SECRET_ACCESS_KEY: CREDENTIALS.secretAccessKey,
      },
      'zonewright-backup-prod-key': { 'backup.key': key },
    };
    const output = await engine.podman(
      'run',
      '--rm',
      ...podmanArguments(folder, cronJob.spec.jobTemplate.spec.template.spec, { configMap, secrets }),
    );
    assert.match(output, /: proven/);
    const [{ state, snapshot }] = await user.backups();
    assert.deepEqual([state, snapshot.encryption.format], ['proven', 'age']);
    assert.match(
      await user.good('etcd', 'open', 'latest', '--zone=prod', '--export=kube-system'),
      /name: zonewright-backup-prod/,
    );
  },
);
