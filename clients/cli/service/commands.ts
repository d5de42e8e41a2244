/** `zonewright service`: the commands that change a zone's services. The read-only ones are in `inspect.ts`. */
import { ClientError } from '../../../connections/errors.ts';
import type { CliCommand } from '../shared/command.ts';
import { parseDuration, parseDurationOrZero, asText } from '../shared/operation-options.ts';
import { addReadOnlyServiceCommands } from './inspect.ts';
import {
  setPrintPlanAction,
  setStartOperationAction,
  type InputAdapter,
} from '../shared/operation-command.ts';
import { withChartOptions } from './chart-options.ts';
import { parseCount, parseCountOrPercent } from '../shared/numbers.ts';

const withRollOptions = (command: CliCommand): CliCommand =>
  command
    .option(
      '--batch <count>',
      `service instances to start at a time, e.g. 5 or 25% (default: "batch" in the service's strategy, or else a Deployment's maxSurge, or 25% but at least 10)`,
      parseCountOrPercent,
    )
    .option(
      '--soak <duration>',
      `how long new instances must stay healthy before the old ones are deleted (default: "soak_seconds" in the service's strategy, or 10s)`,
      asText(parseDurationOrZero),
    )
    .option(
      '--give-up <duration>',
      'timeout for each wait in the roll, and in its undo (default: 10m)',
      asText(parseDuration),
    );

const NAMESPACE_OPTION = [
  '-n, --namespace <name>',
  'namespace for Kubernetes objects that specify no namespace (default: default)',
] as const;

const QUEUE_OPTION = [
  '--queue',
  'if another operation is changing these services, start after it ends',
] as const;

const withApplyOptions = (command: CliCommand): CliCommand =>
  withRollOptions(
    command.argument(
      '<file>',
      'services file, Helm chart (folder, archive or oci:// reference), or a file or folder of Kubernetes manifests; "-" reads the standard input',
    ),
  )
    .option(...NAMESPACE_OPTION)
    .option(
      '--application <name>',
      'name of the application for Kubernetes manifests (default: the application that already has their Deployments)',
    )
    .option('--zone <zone>', 'zone name (default: the only active zone)')
    .option('--only <service...>', 'change only these services')
    .option(
      '--prune',
      'also remove services that are not in the file; with Kubernetes manifests, only services of the same application',
    );

const withReleaseOptions = (command: CliCommand): CliCommand =>
  withChartOptions(command)
    .option('--reuse-values', "add the values to those of the chart's previous release")
    .option(
      '--reset-values',
      "without values, use the chart's defaults instead of the previous release's values",
    );

const requireImageOrFile: InputAdapter = ({ service, image, file }) => {
  if ((image ?? file) !== undefined) return {};
  throw new ClientError('usage', `Cannot roll "${String(service)}": no image or file is specified`, {
    expectation: '--image or --file; use "service restart" to replace instances without a change',
  });
};

export function addServiceCommands(program: CliCommand): void {
  const service = program.command('service').description('deploy, roll, scale and inspect services');
  /** Adds a command that changes one service. */
  const serviceCommand = (name: string): CliCommand =>
    withRollOptions(
      service.command(name).argument('<zone>', 'zone name').argument('<service>', 'service name'),
    );
  const rollCommand = (name: string): CliCommand =>
    serviceCommand(name)
      .option('--queue', 'if the service is already rolling, start after that roll ends')
      .option('--supersede', 'if the service is already rolling, undo that roll and then start');

  setPrintPlanAction(
    'ApplyServices',
    withReleaseOptions(withApplyOptions(service.command('plan')))
      .description('preview what "service apply" would change')
      .example('service plan services.yml --zone zone03'),
  );

  setStartOperationAction(
    'ApplyServices',
    withReleaseOptions(withApplyOptions(service.command('apply')))
      .option(...QUEUE_OPTION)
      .description(
        "create or update a zone's services from a services file, or release an application from its chart or manifests",
      )
      .example('service apply services.yml --zone zone03')
      .example(
        'service apply ./chart --values prod.yaml --set image.tag=2 --zone zone03',
        'Release a Helm chart',
      )
      .example(
        'service apply services.yml --zone zone03 --prune',
        'Also remove services that are not in the file',
      ),
  );

  setStartOperationAction(
    'RollingServiceUpdate',
    rollCommand('roll')
      .option(
        '--image <image...>',
        'new container image; use <container>=<image> if the service has several containers',
      )
      .option(
        '--file <file>',
        "read the service's new definition from this services file, or these manifests",
      )
      .option(...NAMESPACE_OPTION)
      .description('roll a service to a new version without dropping requests')
      .example('service roll zone03 web --image nginx:1.29 --batch 25%')
      .example('service roll zone03 web --file services.yml'),
    requireImageOrFile,
  );

  setStartOperationAction(
    'RollingServiceUpdate',
    rollCommand('restart')
      .description("replace a service's instances with new ones of the same version")
      .example('service restart zone03 web'),
    () => ({ restart: true }),
  );

  setStartOperationAction(
    'RollingServiceUpdate',
    rollCommand('scale')
      .argument('<instances>', 'number of service instances, or "all" for one on each eligible worker node')
      .description("change a service's number of instances without restarting those that remain")
      .example('service scale zone03 web 8'),
    ({ instances }) => (/^\d+$/.test(String(instances)) ? { instances: Number(instances) } : {}),
  );

  setStartOperationAction(
    'RollingServiceUpdate',
    rollCommand('rollback')
      .option(
        '--to <revision>',
        'revision number from "service history" (default: the previous revision)',
        parseCount,
      )
      .option(
        '--with-checks',
        'run the canary, the soak, the metric gate and the error and route guards, as for a release',
      )
      .description('roll a service back to an earlier revision')
      .example('service rollback zone03 web')
      .example('service rollback zone03 web --to 3'),
    () => ({ rollback: true }),
  );

  setStartOperationAction(
    'ApplyServices',
    serviceCommand('rm')
      .option('--all', 'also remove the other services of its application')
      .option(...QUEUE_OPTION)
      .description('stop and remove a service; "service rollback" restores it')
      .example('service rm zone03 web'),
    ({ service: remove }) => ({ remove }),
  );

  addReadOnlyServiceCommands(service);
}
