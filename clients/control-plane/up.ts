/** `control-plane up`: installs the control plane, or brings back one that was lost. */
import { randomUUID } from 'node:crypto';
import { contextPath, SANDBOX_CONTEXT_NAME } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { probe } from '../../connections/temporal-probe.ts';
import { createProxyCa } from '../../connections/zone-proxy-ca.ts';
import { iamName } from '../../domain/aws/account-names.ts';
import {
  INSTALLATION_ID_PREFIX,
  type Deployment,
  type Installation,
  type ServerSettings,
  databaseKeys,
  externalTemporalOf,
  temporalIdOf,
} from '../../domain/control-plane/installation.ts';
import { CONTROL_PLANE_MACHINE, CONTROL_PLANE_ROLE } from '../../domain/control-plane/machine.ts';
import { ZONEWRIGHT_VERSION } from '../../domain/release.ts';
import { dnsDelegationIssues } from '../../planning/account/delegation.ts';
import { permissionWarnings, planAccountChange } from './account.ts';
import { deployOnNewInstance, finish } from './deploy.ts';
import type { ControlPlaneAccount, ControlPlaneChange, Installer } from './installer.ts';
import { machineLines, planPlacement, type Placement } from './placement.ts';
import { listServerImages, prepareServerImage } from './server-image.ts';
import { readServerFiles, serverContextOf, storeSettings } from './settings.ts';
import { readSettings } from '../../connections/control-plane/documents.ts';
import { readStatus } from './status.ts';
import { planThisRelease } from './upgrade.ts';
import { existingZones, reconnect } from './zones.ts';
import type { UpResult } from '../../domain/control-plane/results.ts';
import { planFirstUser } from './first-user.ts';
import { checkFirstDay } from './first-day.ts';
import type { AskUser } from './quota-requests.ts';
import { planAvailabilityZones } from './first-zone.ts';
import { listObjects } from '../../connections/zone-store.ts';

export interface UpOptions {
  readonly instanceType?: string;
  readonly availabilityZone?: string;
  readonly files?: string;
  readonly takeOver?: boolean;
  readonly restoreDatabase?: boolean;
  /** Asks the user whether to request a quota. Without it, no request is filed. */
  readonly ask?: AskUser;
}

export async function planUp(
  installer: Installer,
  options: UpOptions,
): Promise<ControlPlaneChange<UpResult>> {
  const { found } = installer.account;
  if (found?.unfinished === 'down')
    throw new ClientError('refused', 'Cannot start the control plane: it is half removed', {
      expectation: '"zonewright control-plane down" first',
    });
  return found?.lastHealthy === undefined
    ? planInstallation(installer, options)
    : planRecovery(installer, found.lastHealthy, options);
}

async function planInstallation(
  installer: Installer,
  options: UpOptions,
): Promise<ControlPlaneChange<UpResult>> {
  const { account } = installer;
  const { found, caller } = account;
  if (found === undefined) await refuseSecondControlPlane(account, options);
  const files = options.files === undefined ? {} : readServerFiles(options.files);
  const { instanceType = CONTROL_PLANE_MACHINE.instanceType } = options;
  const warnings = await checkFirstDay(account, instanceType, options.ask);
  const placement = await planPlacement(account, instanceType, options.availabilityZone);
  const zoneFile = await planAvailabilityZones(account);
  const user = await planFirstUser(account);
  const context = { ...account.context, people: user.people };
  const setup = await planAccountChange(installer, context);
  // An interrupted installation may already have given its CA to a user or a zone.
  const ca = found ? (await readSettings(account, found.wanted)).ca : createProxyCa();
  const settings: ServerSettings = {
    format: 1,
    ...serverContextOf({ context, caller }, setup.regionalNames),
    namespace: context.temporal.namespace,
    ca,
    files,
  };
  return {
    plan: [
      ...setup.plan,
      `image     release ${ZONEWRIGHT_VERSION}, baked from this installation`,
      ...(await machineLines(account, instanceType, placement)),
      `alerts    ${context.alerts ? `two CloudWatch alarms, failures and questions go to ${context.alerts.email}` : 'none, because the context has no "alerts.email"'}`,
      ...user.plan,
      `context   ${contextPath(context.name)} is pointed at the control plane`,
      ...(zoneFile?.plan ?? []),
      ...warnings,
    ],
    question: `Install the control plane in ${context.aws.region}?`,
    async apply() {
      const bake = await prepareServerImage(installer);
      await zoneFile?.apply();
      await setup.apply();
      const wanted = {
        release: ZONEWRIGHT_VERSION,
        instanceType,
        imageId: await bake(),
        settings: await storeSettings(account, settings),
      };
      return start(
        installer,
        { ...(found ?? newInstallation(account, setup.regionalNames)), wanted },
        placement,
      );
    },
  };
}

type Unplaced = Omit<Installation, 'availabilityZone'>;

const newInstallation = (
  { context }: ControlPlaneAccount,
  regionalNames: boolean,
): Omit<Unplaced, 'wanted'> => ({
  format: 1,
  id: `${INSTALLATION_ID_PREFIX}${randomUUID().slice(0, 8)}`,
  environment: context.environment.name,
  instanceProfile: iamName(CONTROL_PLANE_ROLE, { region: context.aws.region, regionalNames }),
  machineNumber: 0,
  volumeNumber: 0,
  resources: {},
});

async function refuseSecondControlPlane(
  account: ControlPlaneAccount,
  { takeOver }: UpOptions,
): Promise<void> {
  const { name, temporal } = account.context;
  const refusal = (why: string, expectation: string): ClientError =>
    new ClientError('refused', `Cannot install a second control plane: ${why}`, { expectation });
  if (name === SANDBOX_CONTEXT_NAME || !(temporal.embedded || temporal.awsIdentity))
    throw refusal(
      `context "${name}" uses the Temporal at "${temporal.address}"`,
      'a context from "zonewright init" without --temporal',
    );
  const zones = await existingZones(account);
  if (zones.length === 0) return;
  if (takeOver !== true)
    throw refusal(
      `another one manages ${zones.join(', ')}`,
      '--take-over, after you have stopped the other control plane for good',
    );
  if (
    await probe(temporal.address).then(
      () => true,
      () => false,
    )
  )
    throw refusal(
      `the other one still answers at "${temporal.address}"`,
      'no "zonewright serve" running for this environment',
    );
}

/** Starts the last healthy release and settings, whichever release and context this computer has. */
async function planRecovery(
  installer: Installer,
  lastHealthy: Deployment,
  options: UpOptions,
): Promise<ControlPlaneChange<UpResult>> {
  const { account, record } = installer;
  const warnings = await permissionWarnings(account);
  const { healthy, problems } = await readStatus(account, record);
  if (healthy && record.unfinished === undefined && !options.restoreDatabase)
    throw new ClientError('refused', `The control plane is already up and healthy at ${record.address}`, {
      expectation: `"zonewright control-plane update" for a changed context, "zonewright control-plane upgrade" for another release, or "zonewright context login --bucket ${account.bucket}" to use it`,
    });
  if (options.files !== undefined)
    throw new ClientError(
      'usage',
      'Cannot use --files while bringing the control plane back with its stored settings',
      {
        expectation: '"zonewright control-plane update --files" afterwards',
      },
    );
  const { instanceType = lastHealthy.instanceType } = options;
  if (options.restoreDatabase) await assertHasDatabaseCopy(account, await readSettings(account, lastHealthy));
  // The damaged database stays on its volume.
  const placement = {
    ...(await planPlacement(account, instanceType, options.availabilityZone)),
    ...(options.restoreDatabase && { keepsVolume: false }),
  };
  const state = record.unfinished ? `an interrupted "${record.unfinished}"` : 'no problem';
  const hasImage = (await listServerImages(account)).some(({ id }) => id === lastHealthy.imageId);
  const release = hasImage ? undefined : await planThisRelease(installer, lastHealthy);
  return {
    plan: [
      `found     ${healthy ? state : problems.join('; ')}`,
      ...(release?.plan ?? [
        `image     ${lastHealthy.imageId}, release ${lastHealthy.release}, with the stored settings`,
      ]),
      ...(await machineLines(account, instanceType, placement)),
      ...warnings,
    ],
    question: "Replace the control plane's instance?",
    apply: async () =>
      start(
        installer,
        { ...record, wanted: { ...lastHealthy, instanceType, ...(await release?.apply()) } },
        placement,
      ),
  };
}

async function assertHasDatabaseCopy(
  { aws, bucket }: ControlPlaneAccount,
  settings: ServerSettings,
): Promise<void> {
  const external = externalTemporalOf(settings);
  if (external !== undefined)
    throw new ClientError(
      'refused',
      `Cannot restore the database: the control plane uses the Temporal at ${external.address}`,
      {
        expectation:
          'an embedded Temporal; if this one is lost, run "zonewright control-plane update --new-database --abandon"',
      },
    );
  const { database } = databaseKeys(temporalIdOf(settings));
  if ((await listObjects(aws, bucket, database)).length > 0) return;
  throw new ClientError('refused', `Cannot restore the database: "${bucket}/${database}" does not exist`, {
    expectation: "that object; restore it from the bucket's old versions",
  });
}

async function start(
  installer: Installer,
  planned: Unplaced,
  { availabilityZone, keepsVolume }: Placement,
): Promise<UpResult> {
  const { account } = installer;
  const volumeNumber = planned.volumeNumber + (keepsVolume ? 0 : 1);
  const status = await deployOnNewInstance(installer, {
    ...planned,
    availabilityZone,
    volumeNumber,
    unfinished: 'up',
  }).catch((cause: unknown) => {
    throw new ClientError('failed', 'Cannot start the control plane; what was created stays', {
      cause,
      expectation:
        '"zonewright control-plane up" to try again, or "zonewright control-plane down" to delete it',
    });
  });
  const next = [...(await reconnect(installer)), ...(await delegationAdvice(account))];
  return { ...(await finish(installer, status)), next };
}

async function delegationAdvice({ aws, context }: ControlPlaneAccount): Promise<string[]> {
  if (context.environment.publicDomain === false) return [];
  const issues = await dnsDelegationIssues(aws, context).catch(() => undefined);
  return (
    issues?.map(({ expected }) => `Add ${expected}.`) ?? [
      'Run "zonewright doctor" to check the delegation of your domain.',
    ]
  );
}
