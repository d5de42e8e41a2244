/** `zonewright init`: writes the files of a new project and prints the next steps. */
import { Option } from 'commander';
import type { CliCommand } from '../shared/command.ts';
import { ClientError } from '../../../connections/errors.ts';
import type { Project } from '../../project/create-project.ts';
import type { ProjectOptions, ProjectSettings } from '../../project/settings.ts';
import { commandAction, type Output } from '../../terminal/output.ts';
import { commandLine, formatCommandsWithComments, commandName, displayPath } from '../shell/invocation.ts';

type InitOptions = Partial<ProjectOptions> & { readonly sandbox?: true };

interface NewProject {
  readonly project: Project;
  /** The lines to print below the list of files. */
  readonly advice: readonly string[];
}

type Step = [command: string, comment: string];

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
    .option('--no-domain', "use no public domain: services answer at the border's address, without HTTPS")
    .option(
      '--name <name>',
      "name of the environment and its context (default: the domain's first label, or main)",
    )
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
    .addOption(
      new Option(
        '--email <address>',
        'address for the alarms, failures and questions of the installed control plane (default: none)',
      ).conflicts(['temporal', 'zoneProxy']),
    )
    .option('--contact <address>', "e-mail address for Let's Encrypt (default: hostmaster@<domain>)")
    .addOption(new Option('--no-https', "serve only HTTP, and do not use Let's Encrypt").conflicts('contact'))
    .option(
      '--vpc <id>',
      'existing VPC for the zone; needs --cidr and --internet-gateway (default: a new VPC)',
    )
    .option('--cidr <range>', "free range of that VPC for the zone's subnets, /20 to /23")
    .option('--internet-gateway <id>', 'internet gateway of that VPC')
    .option(
      '--outbound <id>',
      'existing gateway for outgoing traffic: nat-…, tgw-… or eni-… (default: as in a new VPC)',
    )
    .option('--bucket <name>', 'S3 bucket for zone state and backups (default: derived from the domain)')
    .option('--profile <name>', 'AWS profile (default: the credential chain of the AWS SDK)')
    .option(
      '--temporal <host:port>',
      'Temporal server (default: the embedded one of "serve", at localhost:7233)',
    )
    .option('--namespace <name>', 'Temporal namespace (default: default)')
    .option(
      '--zone-proxy <host:port>',
      'address at which zones reach "serve", if you run it yourself (default: zone-proxy.<domain>:7234, which "control-plane up" replaces)',
    );
  const awsOptions = init.options.map((option) => option.attributeName());
  init
    .option('--small', 'write a cheaper zone: three t3.small machines and no NAT gateway')
    .addOption(
      new Option('--sandbox', 'create a project for the local sandbox instead of AWS').conflicts(awsOptions),
    )
    .description('create a project: a context, a zone file and a services file')
    .example('init --region eu-central-1 --domain prod.example.com')
    .example('init --region eu-central-1 --domain prod.example.com --small', 'Start with a cheaper zone')
    .example('init --region eu-central-1 --no-domain', 'Start without a domain')
    .example('init demo --sandbox', 'Create a project for the local sandbox in ./demo')
    .action(commandAction(initProject));
}

async function initProject(output: Output, directory: string, options: InitOptions): Promise<void> {
  assertNotListItem(directory, options);
  const { project, advice } = options.sandbox
    ? await forSandbox(directory, options)
    : await forAws(output, directory, options);
  const reused = project.contextFile !== null && !project.written.includes(project.contextFile);
  const lines = [
    ...(reused ? [`Kept the existing context ${displayPath(project.contextFile)}`] : []),
    ...project.written.map((path) => `Wrote ${displayPath(path)}`),
    '',
    ...advice,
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

async function forSandbox(directory: string, { small = false }: InitOptions): Promise<NewProject> {
  const { SANDBOX_CONTEXT_NAME } = await import('../../../connections/contexts.ts');
  const { SANDBOX_ENVIRONMENT } = await import('../../../sandbox/settings.ts');
  const { createProjectForContext } = await import('../../project/create-project.ts');
  const { defaultAvailabilityZones } = await import('../../project/settings.ts');
  const { name, domain, region, kubernetesVersion, hostRange } = SANDBOX_ENVIRONMENT;
  const project = createProjectForContext(directory, SANDBOX_CONTEXT_NAME, {
    name,
    domain,
    publicDomain: true,
    region,
    availabilityZones: defaultAvailabilityZones(region),
    kubernetesVersion,
    sshFrom: [hostRange],
    small,
    // The sandbox cannot reach Let's Encrypt.
    contact: undefined,
  });
  return { project, advice: sandboxSteps(project) };
}

async function forAws(output: Output, directory: string, given: InitOptions): Promise<NewProject> {
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { assertNoProjectFiles, createAwsProject } = await import('../../project/create-project.ts');
  const { assertValidProjectOptions, isSelfHosted, projectSettings } =
    await import('../../project/settings.ts');
  const { onlyUnselectedContext } = await import('../../project/only-context.ts');
  // Validate before prompting, so that the user does not type answers only to get an error.
  assertValidProjectOptions(given);
  assertNoProjectFiles(directory);
  const options = await completeOptions(output, given);
  const project = createAwsProject(directory, options);
  // A context that already existed may have a control plane that the flags do not mention.
  const context = loadContext(project.context);
  const requested = projectSettings(options);
  const settings = { ...requested, selfHosted: requested.selfHosted || isSelfHosted(context) };
  const hasControlPlane = context.temporal.awsIdentity === true;
  const upSelectsContext = !hasControlPlane && !settings.selfHosted && onlyUnselectedContext() !== undefined;
  const select: Step = [commandLine(['context', 'use', project.context]), 'select the context'];
  const steps = [
    ...(upSelectsContext ? [] : [select]),
    ...(hasControlPlane ? [] : controlPlaneSteps(project, settings)),
    ...allowSteps(settings),
    ...zoneSteps(project),
    requestStep(project, settings),
  ];
  const advice = [
    ...(await awsNotes(settings)),
    'Next steps (details in docs/start/aws.md):',
    ...formatCommandsWithComments(steps),
  ];
  return { project, advice };
}

/**
 * Prompts only if the region or the domain is missing, so that a script that gives both never waits for an answer.
 *
 * @throws {ClientError} if there is no terminal
 */
async function completeOptions(output: Output, options: InitOptions): Promise<ProjectOptions> {
  const { region, domain } = options;
  if (region !== undefined && domain !== undefined) return { ...options, region, domain };
  if (output.json || !process.stdin.isTTY || !process.stderr.isTTY) {
    const missing = (['region', 'domain'] as const).filter((option) => options[option] === undefined);
    const flags = missing.map((option) => `--${option}`).join(' and ');
    throw new ClientError(
      'usage',
      `Cannot create a project: specify ${flags}, because zonewright cannot prompt without a terminal or with --json`,
      {
        expectation:
          'e.g. "--region eu-central-1 --domain prod.example.com", --no-domain if you have none, or --sandbox for the local sandbox',
      },
    );
  }
  output.progress(
    `This creates a project for AWS. For the local sandbox, run "${commandName()} init --sandbox".`,
  );
  const { askForOptions } = await import('./init-questions.ts');
  return askForOptions(output, options);
}

/** What the user should know before creating anything, as paragraphs that each end with an empty line. */
async function awsNotes(settings: ProjectSettings): Promise<string[]> {
  const { readPrices } = await import('../../../planning/account/prices.ts');
  const { estimateText } = await import('../../project/estimate.ts');
  const { LETS_ENCRYPT_TERMS_URL } = await import('../../project/templates.ts');
  const { region, small, contact, selfHosted } = settings;
  const prices = await readPrices();
  const lines = [
    `Estimated cost in ${region}: ${estimateText(settings, prices)}.`,
    small
      ? `The small zone has one worker node${settings.outbound ? '' : ', and public addresses instead of a NAT gateway'} (docs/zones/create.md).`
      : `With "init --small": ${estimateText({ ...settings, small: true }, prices)}.`,
    `The price list is from ${prices.asOf}. Traffic, requests, stored images and backups, and taxes are extra.`,
    '',
  ];
  if (contact !== undefined)
    lines.push(
      `The zone gets its certificates from Let's Encrypt, as ${contact}. By creating the zone, you accept`,
      `the Subscriber Agreement at ${LETS_ENCRYPT_TERMS_URL}. To decline, remove "https" from zone.yaml.`,
      '',
    );
  if (selfHosted)
    lines.push(
      'Check "temporal" and "zoneProxy" in the context: zones must be able to reach the machine that runs',
      '"serve" at "zoneProxy.address".',
      '',
    );
  return lines;
}

function controlPlaneSteps({ zoneFile }: Project, { selfHosted, publicDomain }: ProjectSettings): Step[] {
  if (!selfHosted)
    return [[commandLine(['control-plane', 'up']), 'set up the account and start the control plane']];
  return [
    [
      commandLine(['aws', 'setup']),
      `create the bucket, key${publicDomain ? ', hosted zone' : ''} and IAM roles`,
    ],
    [commandLine(['serve']), 'keep running: executes the operations'],
    [commandLine(['doctor', displayPath(zoneFile)]), 'list what is still missing'],
  ];
}

const allowSteps = ({ vpc }: ProjectSettings): Step[] =>
  vpc === undefined
    ? []
    : [[commandLine(['aws', 'setup', '--allow', `in:${vpc}`]), 'allow subnets in the VPC']];

const zoneSteps = ({ zoneFile, servicesFile, zone }: Project): Step[] => [
  [
    commandLine(['zone', 'create', displayPath(zoneFile)]),
    `show the plan, bake the image and create ${zone}`,
  ],
  [commandLine(['service', 'apply', displayPath(servicesFile), '--zone', zone]), 'start the example service'],
];

/** Only a zone with HTTPS has DNS records for the names of its services. */
const requestStep = ({ domain }: Project, { contact, publicDomain }: ProjectSettings): Step =>
  !publicDomain
    ? ['curl http://ADDRESS/', 'call the service at the address that "service apply" prints']
    : [
        contact === undefined ? `curl http://border.${domain}/hello` : `curl https://hello.${domain}/`,
        'call the service',
      ];

const sandboxSteps = (project: Project): string[] => [
  'Next steps, as root on Linux:',
  ...formatCommandsWithComments([
    [commandLine(['sandbox', 'up']), 'start the sandbox, unless it is running'],
    [`export ZONEWRIGHT_CONTEXT=${project.context}`, 'use the sandbox in this shell'],
    ...zoneSteps(project),
  ]),
];
