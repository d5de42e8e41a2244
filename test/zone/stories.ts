/**
 * A story is a list of test files, its steps, that use one zone in turn. `test/runner/gate-files.ts` has their order. A step
 * creates the zone if it is missing, so it also runs without the steps before it.
 */
import { join } from 'node:path';
import { DEFAULT_KUBERNETES_VERSION } from '../../domain/zone/spec/versions.ts';
import { good, root } from '../system/cli.ts';
import { machinesOf } from '../system/machines.ts';
import { OwnZone, type Changes } from './own-zone.ts';
import { sharedSandbox } from './shared-zone.ts';

/** The number of each story's zone, and the settings that all its steps have. */
const STORIES = {
  'default settings': {
    index: 9,
    settings: { resources: [{ name: 'web', path: join(root, 'examples/resources/team-web.yaml') }] },
  },
  'optional settings': {
    index: 11,
    settings: {
      router: 'every-node',
      'dns.privateZone': true,
      hosts: { cidr: '192.168.10.0/24', proxy: { url: 'http://proxy.example.com:3128' }, packages: ['tar'] },
    },
  },
  'three directors': { index: 10, settings: { 'director.count': 3 } },
  conformance: {
    index: 13,
    settings: { 'kubernetes.version': DEFAULT_KUBERNETES_VERSION, 'workers.0.count': 2 },
  },
  outages: {
    index: 12,
    settings: {
      'director.etcdVolume': { sizeGib: 8 },
      'network.acl': { ingress: [{ action: 'deny', cidr: '0.0.0.0/0', protocol: 'tcp', ports: [22, 22] }] },
    },
  },
};

export class StoryZone extends OwnZone {
  constructor(story: keyof typeof STORIES) {
    super(STORIES[story].index);
    this.file(STORIES[story].settings);
  }

  async #exists(): Promise<boolean> {
    await sharedSandbox();
    return (await machinesOf(this.name)).size > 0;
  }

  /** Destroys the zone if it exists, for a step that needs a new zone. Such a step should be the first of its story. */
  async discard(): Promise<void> {
    if (await this.#exists()) await good('zone', 'destroy', this.name, '--yes');
  }

  /** Provides the zone with the story's settings and these changes, and without the services of earlier steps. */
  async open(changes: Changes = {}): Promise<void> {
    if (!(await this.#exists())) return this.create(changes);
    await good('service', 'apply', this.write('none.yml', '{}\n'), '--zone', this.name, '--prune', '--yes');
    await this.update(changes);
  }
}
