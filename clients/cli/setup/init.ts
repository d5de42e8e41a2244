/** `zonewright init`: writes the files of a new project and prints the next steps. */
import { createInterface } from 'node:readline/promises';
import { Option } from 'commander';
import type { CliCommand } from '../shared/command.ts';
import { ClientError } from '../../../connections/errors.ts';
import type { Project } from '../../project/create-project.ts';
import type { ProjectOptions } from '../../project/settings.ts';
import { commandAction, type Output } from '../../terminal/output.ts';
import { commandLine, formatCommandsWithComments, commandName, displayPath } from '../shell/invocation.ts';

type InitOptions = Partial<ProjectOptions> & { readonly sandbox?: true };

const QUESTIONS = {
  region: 'AWS region (e.g. eu-central-1): ',
  domain: 'Domain of the environment; each zone gets a subdomain (e.g. prod.example.com): ',
} as const;
type RequiredOption = keyof typeof QUESTIONS;

const commaList = (text: string, earlier: readonly string[] = []): string[] => [
  ...earlier,
  ...text.split(',').map((item) => item.trim()),
];

export function addInitCommand(program: CliCommand): void {
  const init = program
    .command('init')
    .argument('[directory]', 'where to write zone.yaml and services.yml', '.')
    .option('--region <region>', 'AWS region, e.g. eu-central-1')
    .option('--domain <domain>', 'domain of the environment, e.g. prod.example.com')
    .option('--name <name>', "name of the environment and its context (default: the domain's first label)")
    .option(
      '--availability-zones <names>',
      "three comma-separated availability zones (default: the region's first three)",
      commaList,
    )
    .option(
      '--ssh-from <cidrs>',
      'comma-separated IPv4 ranges that may connect by SSH (default: none)',
      commaList,
    )
    .option('--contact <address>', "e-mail address for Let's Encrypt (default: hostmaster@<domain>)")
    .addOption(new Option('--no-https', "serve only HTTP, and do not use Let's Encrypt").conflicts('contact'))
    .option('--bucket <name>', 'S3 bucket for zone state and backups (default: derived from the domain)')
    .option('--profile <name>', 'AWS profile (default: the credential chain of the AWS SDK)')
    .option(
      '--temporal <host:port>',
      'Temporal server (default: the embedded one of "serve", at localhost:7233)',
    )
    .option('--namespace <name>', 'Temporal namespace (default: default)')
    .option(
      '--zone-proxy <host:port>',
      'address of the zone proxy, which connects zones to Temporal (default: zone-proxy.<domain>:7234)',
    );
  const awsOptions = init.options.map((option) => option.attributeName());
  init
    .option('--small', 'write a cheaper zone: three t3.small machines and no NAT gateway')
    .addOption(
      new Option('--sandbox', 'create a project for the local sandbox instead of AWS').conflicts(awsOptions),
    )
    .description('create a project: a context, a zone file and a services file')
    .example('init --region eu-central-1 --domain prod.example.com')
    .example('init demo --sandbox', 'Create a project for the local sandbox in ./demo')
    .action(commandAction(initProject));
}

async function initProject(output: Output, directory: string, options: InitOptions): Promise<void> {
  assertNotListItem(directory, options);
  const project = options.sandbox
    ? await forSandbox(directory, options)
    : await forAws(output, directory, options);
  const steps = options.sandbox ? sandboxSteps(project) : awsSteps(project);
  const reused = project.contextFile !== null && !project.written.includes(project.contextFile);
  const lines = [
    ...(reused ? [`Kept the existing context ${displayPath(project.contextFile)}`] : []),
    ...project.written.map((path) => `Wrote ${displayPath(path)}`),
    '',
    ...steps,
  ];
  output.result({ format: 'project/1', ...project }, lines.join('\n'));
}

/** In `--ssh-from A B`, the shell passes B as the directory. @throws {ClientError} if it looks like an item of a list */
function assertNotListItem(directory: string, { sshFrom, availabilityZones }: InitOptions): void {
  const isRange = sshFrom !== undefined && /^(\d+(\.\d+){3}|[\da-f]*:[\da-f:]*)([/,]|$)/.test(directory);
  const isZone = availabilityZones !== undefined && /^([a-z]+-){2,3}\d[a-z](,|$)/.test(directory);
  if (!isRange && !isZone) return;
  const [flag, items] = isRange ? ['--ssh-from', sshFrom] : ['--availability-zones', availabilityZones ?? []];
  throw new ClientError('usage', `Cannot use "${directory}" as the directory of the project`, {
    expectation: `commas between the values: ${flag} ${[...items, directory].filter(Boolean).join(',')}`,
  });
}

async function forSandbox(directory: string, { small = false }: InitOptions): Promise<Project> {
  const { SANDBOX_CONTEXT_NAME } = await import('../../../connections/contexts.ts');
  const { SANDBOX_ENVIRONMENT } = await import('../../../sandbox/settings.ts');
  const { createProjectForContext } = await import('../../project/create-project.ts');
  const { defaultAvailabilityZones } = await import('../../project/settings.ts');
  const { name, domain, region, kubernetesVersion, hostRange } = SANDBOX_ENVIRONMENT;
  return createProjectForContext(directory, SANDBOX_CONTEXT_NAME, {
    name,
    domain,
    region,
    availabilityZones: defaultAvailabilityZones(region),
    kubernetesVersion,
    sshFrom: [hostRange],
    small,
    // The sandbox cannot reach Let's Encrypt.
    contact: undefined,
  });
}

async function forAws(output: Output, directory: string, options: InitOptions): Promise<Project> {
  const { assertNoProjectFiles, createAwsProject } = await import('../../project/create-project.ts');
  const { assertValidProjectOptions } = await import('../../project/settings.ts');
  // Validate before prompting, so that the user does not type answers only to get an error.
  assertValidProjectOptions(options);
  assertNoProjectFiles(directory);
  return createAwsProject(directory, { ...options, ...(await askForMissing(output, options)) });
}

/** Prompts for the region and domain if they were not given. @throws {ClientError} if there is no terminal */
async function askForMissing(output: Output, options: InitOptions): Promise<Record<RequiredOption, string>> {
  const { projectOptionIssues } = await import('../../project/settings.ts');
  const answers = { region: options.region ?? '', domain: options.domain ?? '' };
  const missing = (['region', 'domain'] as const).filter((option) => options[option] === undefined);
  if (missing.length === 0) return answers;
  if (output.json || !process.stdin.isTTY || !process.stderr.isTTY) {
    const flags = missing.map((option) => `--${option}`).join(' and ');
    throw new ClientError(
      'usage',
      `Cannot create a project: specify ${flags}, because zonewright cannot prompt without a terminal or with --json`,
      {
        expectation:
          'e.g. "--region eu-central-1 --domain prod.example.com", or --sandbox for the local sandbox',
      },
    );
  }
  output.progress(
    `This creates a project for AWS. For the local sandbox, run "${commandName()} init --sandbox".`,
  );
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  // Unlike question(), the iterator keeps lines that were pasted ahead, and ends on Ctrl-C and Ctrl-D.
  const lines = terminal[Symbol.asyncIterator]();
  try {
    for (const option of missing) {
      for (;;) {
        terminal.setPrompt(QUESTIONS[option]);
        terminal.prompt();
        const line = await lines.next();
        if (line.done === true) throw new ClientError('refused', 'Cancelled: no file was created');
        answers[option] = line.value.trim();
        const [issue] = projectOptionIssues({ [option]: answers[option] });
        if (issue === undefined) break;
        output.progress(`  expected ${issue.expected}`);
      }
    }
    return answers;
  } finally {
    terminal.close();
  }
}

const zoneSteps = ({ zoneFile, servicesFile, zone }: Project): [string, string][] => [
  [commandLine(['zone', 'plan', displayPath(zoneFile)]), 'show the resources and their cost'],
  [commandLine(['zone', 'create', displayPath(zoneFile)]), `bake the image and create ${zone}`],
  [commandLine(['service', 'apply', displayPath(servicesFile), '--zone', zone]), 'start the example service'],
];

const sandboxSteps = (project: Project): string[] => [
  'Next steps, as root on Linux:',
  ...formatCommandsWithComments([
    [commandLine(['sandbox', 'up']), 'start the sandbox, unless it is running'],
    [`export ZONEWRIGHT_CONTEXT=${project.context}`, 'use the sandbox in this shell'],
    ...zoneSteps(project),
  ]),
];

const awsSteps = (project: Project): string[] => [
  'Check "temporal" and "zoneProxy" in the context: zones must be able to reach the machine that runs',
  '"serve" at "zoneProxy.address". Next steps (details in docs/start/aws.md):',
  ...formatCommandsWithComments([
    [commandLine(['context', 'use', project.context]), 'select the context'],
    [commandLine(['aws', 'setup']), 'create the bucket, key, hosted zone and IAM roles'],
    [commandLine(['serve']), 'keep running: executes the operations'],
    [commandLine(['doctor', displayPath(project.zoneFile)]), 'list what is still missing'],
    ...zoneSteps(project),
  ]),
];
