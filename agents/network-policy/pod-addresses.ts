/**
 * Tells the NetworkPolicy agent the addresses of the node's pods as they are assigned. The kubelet reports an address
 * only after the pod's `postStart` hooks, which may themselves need the network.
 */
import { existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { isIPv4 } from 'node:net';
import type { AssignedAddress } from '../../domain/network-policy/objects.ts';

export interface PodAddressPaths {
  /** A folder with an empty file `<sandbox id>_<pod uid>_<address>` for each pod. Only the plugin writes to it. */
  readonly assigned: string;
  /** A file that lists the entries of `assigned` that the kernel's rules cover. It exists only while the agent enforces policies. */
  readonly enforced: string;
}

/** A reboot clears both paths. `enforced` is in the agent's `RuntimeDirectory`, which systemd removes when the agent stops. */
export const POD_ADDRESS_PATHS: PodAddressPaths = {
  assigned: '/run/zonewright-pod-addresses',
  enforced: '/run/zonewright-policy/enforced',
};

export const IPAM_PLUGIN = 'zonewright-ipam';

/**
 * Renders a CNI IPAM plugin that wraps `host-local`: https://www.cni.dev/docs/spec/#section-4-plugin-delegation
 *
 * It records each address, and waits up to five seconds for the pod's rules, so that no allowed packet is dropped. It
 * fails only if `host-local` does.
 */
export const ipamPluginScript = ({ assigned, enforced }: PodAddressPaths): string => String.raw`#!/bin/sh
host_local="$(dirname "$0")/host-local"
[ "$CNI_COMMAND" != DEL ] || rm -f "${assigned}/$CNI_CONTAINERID"_*
[ "$CNI_COMMAND" = ADD ] || exec "$host_local"

result=$("$host_local")
status=$?
printf '%s\n' "$result"
address=$(printf '%s' "$result" | sed -n 's|.*"address": *"\([0-9.]*\)/.*|\1|p')
uid=$(printf '%s' "$CNI_ARGS" | sed -n 's|.*K8S_POD_UID=\([0-9a-f-]*\).*|\1|p')
[ "$status" = 0 ] && [ -n "$address" ] && [ -n "$uid" ] || exit "$status"

record="$CNI_CONTAINERID"_"$uid"_"$address"
mkdir -p -m 0755 "${assigned}"
rm -f "${assigned}"/*_"$address"
touch "${assigned}/$record"
for _ in $(seq 50); do
  [ -e "${enforced}" ] && ! grep -qsxF "$record" "${enforced}" || break
  sleep 0.1
done
exit 0
`;

export interface AddressRecord extends AssignedAddress {
  readonly name: string;
}

export function readAssignedAddresses({ assigned }: PodAddressPaths): AddressRecord[] {
  // The plugin creates the folder for the first pod.
  return (existsSync(assigned) ? readdirSync(assigned) : []).flatMap((name) => {
    const [uid = '', address = ''] = name.split('_').slice(-2);
    return isIPv4(address) ? [{ name, uid, address }] : [];
  });
}

const POLL_MS = 100;

/** Calls `onChange` when an address is assigned or released, until aborted. It polls, because the folder may not exist yet. */
export function watchAssignedAddresses(
  paths: PodAddressPaths,
  signal: AbortSignal,
  onChange: () => void,
): void {
  let last = '';
  const timer = setInterval(() => {
    if (signal.aborted) return clearInterval(timer);
    const now = JSON.stringify(readAssignedAddresses(paths));
    if (now !== last) onChange();
    last = now;
  }, POLL_MS);
}

/** Lets these pods start. With `undefined`, no pod waits. */
export function reportEnforced(
  { enforced }: PodAddressPaths,
  records: readonly AddressRecord[] | undefined,
): void {
  if (records === undefined) rmSync(enforced, { force: true });
  else writeFileSync(enforced, records.map(({ name }) => `${name}\n`).join(''));
}
