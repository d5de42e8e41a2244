/** `zonewright node roll`: patches, reboots or replaces the nodes of any cluster. */
import { Option } from 'commander';
import { MINUTE } from '../../../domain/durations.ts';
import type { RollOptions } from '../../node-roll/settings.ts';
import { commandAction } from '../../terminal/output.ts';
import type { CliCommand } from '../shared/command.ts';
import {
  OPERATION_OPTIONS_HEADING,
  parseDuration,
  parseDurationOrZero,
  reasonOption,
} from '../shared/operation-options.ts';

const ANSWERS = ['wait', 'retry', 'continue', 'skip', 'skip-budgets'];

const duration = (flags: string, about: string, minutes: number, parse = parseDuration): Option =>
  new Option(flags, about).argParser(parse).default(minutes * MINUTE, `${minutes}m`);

export function addNodeRollCommand(node: CliCommand): void {
  const command = node
    .command('roll')
    .argument(
      '[nodes...]',
      'names of the nodes, in their order (default: all worker nodes that match --selector)',
    )
    .option('--kubeconfig <file>', "kubeconfig of the cluster (default: kubectl's)")
    .option('--kube-context <name>', 'context in the kubeconfig (default: the current context)')
    .option('--selector <labels>', 'label selector of the nodes, as for kubectl')
    .option('--control-plane', 'also roll the control-plane nodes that match, first and one at a time')
    .option(
      '--run <program>',
      "the action: a program that gets the node's name in ZONEWRIGHT_NODE_NAME (required)",
    )
    .option(
      '--expect <evidence>',
      'what shows that the action has worked: reboot, replace, removal, a kubelet version such as v1.36.1, or nothing (required)',
    )
    .option('--before <program>', 'program to run before each drain')
    .option(
      '--check <program>',
      'program that must succeed before each node and throughout each soak; may be repeated',
      (one: string, all: string[] = []) => [...all, one],
    )
    .option(
      '--max-unavailable <nodes>',
      'nodes at a time after the first, as a number or a percentage; at most 10',
      '1',
    )
    .option(
      '--window <window>',
      'begin nodes only in this weekly window, e.g. "Sat,Sun 02:00-06:00 Europe/Berlin"',
    )
    .addOption(
      duration(
        '--soak <duration>',
        'how long the workloads and the checks must stay healthy after each batch',
        1,
        parseDurationOrZero,
      ),
    )
    .addOption(duration('--drain-deadline <duration>', 'ask what to do if a drain takes longer', 15))
    .addOption(duration('--timeout <duration>', 'ask what to do if any other wait takes longer', 15))
    .option('--probe-image <image>', 'image with busybox for the pods that test the network', 'busybox:1.37')
    .option('--probe-namespace <name>', 'namespace of those pods', 'default')
    .option(
      '--force',
      'delete pods without a controller, and the data of replaced machines, without a question',
    )
    .option('--abort', 'end the unfinished roll, and uncordon its healthy nodes');
  const common = [
    new Option('--plan', 'print the plan and change nothing'),
    new Option('--yes', 'approve the plan without a prompt'),
    new Option('--answer <choice>', 'answer the question at which the roll has stopped').choices(ANSWERS),
    reasonOption(),
  ];
  for (const option of common) command.addOption(option.helpGroup(OPERATION_OPTIONS_HEADING));
  command
    .description(
      'drain the nodes of any cluster in turn, and run a program that patches, reboots or replaces each',
    )
    .example(
      'node roll --selector pool=general --run ./patch-and-reboot.sh --expect reboot --plan',
      'See what would block or be down',
    )
    .example(
      'node roll --run ./terminate.sh --expect replace --check ./ceph-is-healthy.sh',
      'Replace all worker nodes',
    )
    .action(
      commandAction(async (output, nodes: string[], options: RollOptions) =>
        (await import('../../node-roll/roll.ts')).rollNodes(output, nodes, options),
      ),
    );
}
