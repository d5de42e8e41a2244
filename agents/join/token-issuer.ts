import type { MachineConfig } from '../../domain/machine-config.ts';
import {
  hasAwsRoles,
  takesTokenIssuer,
  UNIT_THAT_TAKES_TOKEN_ISSUER,
} from '../../domain/machines/aws-roles.ts';
import { commandOfUnit } from '../host/systemd.ts';
import type { JoinDependencies } from './machine.ts';

/** A copied or shared image has no tags, so the plan cannot check this. */
export async function assertApiServerTakesIssuer(
  { readUnitCommand = commandOfUnit }: Pick<JoinDependencies, 'readUnitCommand'>,
  config: MachineConfig,
): Promise<void> {
  if (!hasAwsRoles(config) || takesTokenIssuer(await readUnitCommand('kube-apiserver.service'))) return;
  throw new Error(
    `Cannot apply "awsRoles" with this image: expected kube-apiserver.service to have ${UNIT_THAT_TAKES_TOKEN_ISSUER}`,
  );
}
