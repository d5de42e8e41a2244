/** Writes a new project: a zone file, a services file and, for AWS, a context. Writes all or none; never overwrites. */
import { lstatSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { contextPath, loadContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { createProxyCa } from '../../connections/zone-proxy-ca.ts';
import { contextSchema } from '../../domain/context.ts';
import { parse } from '../../domain/input/parse.ts';
import { parseYaml } from '../../domain/input/yaml.ts';
import { zoneDomain, zoneSpecSchema } from '../../domain/zone/spec/spec.ts';
import { zoneName } from '../../domain/zone/spec/zone-names.ts';
import {
  CONTEXT_OPTIONS,
  optionToFlag,
  projectSettings,
  type ProjectOptions,
  type ProjectSettings,
  type ZoneSettings,
} from './settings.ts';
import {
  DEFAULT_SERVICE_YAML,
  ownCaFiles,
  renderContextFile,
  STARTER_SERVICES_YAML,
  renderZoneFile,
  withSchemaLine,
} from './templates.ts';

export interface Project {
  /** Name of the context that the project belongs to. */
  readonly context: string;
  /** Absolute path of the context file; null for the sandbox, which has its own context. */
  readonly contextFile: string | null;
  /** Absolute path of the zone file. */
  readonly zoneFile: string;
  /** Absolute path of the services file. */
  readonly servicesFile: string;
  /** The files that were written. A context that already describes the environment is reused and not listed. */
  readonly written: readonly string[];
  /** Name of the zone that the zone file describes, e.g. `zone01`. */
  readonly zone: string;
  /** DNS domain of the zone that the zone file describes. */
  readonly domain: string;
}

interface NewFile {
  readonly path: string;
  readonly text: string;
  /** Makes the file, and any folder that is created for it, accessible to the owner only. */
  readonly secret?: true;
}

const zoneFileIn = (directory: string): string => resolve(directory, 'zone.yaml');
const servicesFileIn = (directory: string): string => resolve(directory, 'services.yml');

/** @throws {ClientError} when the directory already has a zone file or a services file */
export function assertNoProjectFiles(directory: string): void {
  const existing = [zoneFileIn(directory), servicesFileIn(directory)].filter(exists);
  if (existing.length === 0) return;
  const names = existing.map((path) => `"${path}"`).join(' and ');
  throw new ClientError(
    'refused',
    `Cannot create a project: ${names} already ${existing.length === 1 ? 'exists' : 'exist'}`,
    { expectation: 'another directory, as in "zonewright init <directory>"; init never overwrites a file' },
  );
}

/**
 * Writes the zone file, services file and context of a new project on AWS.
 *
 * @throws {InvalidInput} when an option is wrong
 * @throws {ClientError} when a file exists or cannot be written
 */
export function createAwsProject(directory: string, options: ProjectOptions): Project {
  const settings = projectSettings(options);
  const contextFile = contextPath(settings.name);
  const project = { context: settings.name, contextFile };
  if (exists(contextFile)) {
    checkReusable(contextFile, settings, options);
    const { domain } = loadContext(settings.name).environment;
    return createProject(directory, { ...settings, domain }, project, []);
  }
  const text = withSchemaLine('context', contextFile, renderContextFile(settings));
  parse(contextSchema, parseYaml(text, contextFile, contextSchema), 'the new context');
  return createProject(directory, settings, project, [{ path: contextFile, text }, ...newCaFiles(settings)]);
}

/** The zone proxy's CA. It is created here because a zone's plan includes it. An existing CA is kept: zones may trust it. */
function newCaFiles({ embedded, name }: ProjectSettings): NewFile[] {
  const { caFile, caKeyFile } = ownCaFiles(name);
  if (!embedded || exists(caFile) || exists(caKeyFile)) return [];
  const { certificatePem, keyPem } = createProxyCa();
  return [
    { path: caKeyFile, text: keyPem, secret: true },
    { path: caFile, text: certificatePem },
  ];
}

/** Writes a new project for a context that needs no context file, such as the sandbox's. */
export function createProjectForContext(directory: string, context: string, settings: ZoneSettings): Project {
  return createProject(directory, settings, { context, contextFile: null }, []);
}

function createProject(
  directory: string,
  settings: ZoneSettings,
  context: Pick<Project, 'context' | 'contextFile'>,
  otherFiles: readonly NewFile[],
): Project {
  const zoneFile = zoneFileIn(directory);
  const servicesFile = servicesFileIn(directory);
  const text = withSchemaLine('zone', zoneFile, renderZoneFile(settings));
  const spec = parse(zoneSpecSchema, parseYaml(text, zoneFile, zoneSpecSchema), 'the new zone file');
  assertNoProjectFiles(directory);
  const services = STARTER_SERVICES_YAML + (settings.publicDomain ? '' : DEFAULT_SERVICE_YAML);
  const files = [
    ...otherFiles,
    { path: zoneFile, text },
    { path: servicesFile, text: withSchemaLine('services', servicesFile, services) },
  ];
  writeAll(files);
  return {
    ...context,
    zoneFile,
    servicesFile,
    written: files.map(({ path }) => path),
    zone: zoneName(spec.zone),
    domain: zoneDomain(spec),
  };
}

/** Throws if an existing context file conflicts with an option of `init`, and so cannot be reused. */
function checkReusable(path: string, settings: ProjectSettings, options: ProjectOptions): void {
  const { alerts, aws, environment, store, temporal, zoneProxy } = loadContext(settings.name);
  const existing = {
    region: aws.region,
    domain: environment.publicDomain !== false && environment.domain,
    email: alerts?.email,
    bucket: store.bucket,
    profile: aws.profile,
    temporal: temporal.address,
    namespace: temporal.namespace,
    zoneProxy: zoneProxy?.address,
  };
  const differing = (['region', 'domain', ...CONTEXT_OPTIONS] as const).filter(
    (option) => options[option] !== undefined && options[option] !== existing[option],
  );
  if (differing.length === 0) return;
  const values = differing.map((option) =>
    existing[option] === false ? '--no-domain' : `${optionToFlag(option)} ${existing[option] ?? '(not set)'}`,
  );
  throw new ClientError(
    'refused',
    `Cannot create context "${settings.name}": "${path}" already exists with other settings`,
    { expectation: `another --name, or the values of the existing context: ${values.join(', ')}` },
  );
}

/** Whether a path exists. Unlike `existsSync`, this is also true for a dangling symbolic link. */
function exists(path: string): boolean {
  try {
    lstatSync(path);
    return true;
  } catch {
    // If the path cannot be inspected, writing to it reports why.
    return false;
  }
}

function writeAll(files: readonly NewFile[]): void {
  const written: string[] = [];
  for (const { path, text, secret } of files) {
    try {
      mkdirSync(dirname(path), { recursive: true, mode: secret ? 0o700 : 0o777 });
      writeFileSync(path, text, { flag: 'wx', mode: secret ? 0o600 : 0o666 });
      written.push(path);
    } catch (cause) {
      for (const earlier of written) rmSync(earlier, { force: true });
      throw new ClientError('failed', `Cannot write "${path}"; no file was created`, { cause });
    }
  }
}
