/**
 * Runs as `zonewright-https.service` on a border if the zone file has `https`. Manages the certificates of public host
 * names and the secrets for user sign-in.
 */
import { routerReportKey } from '../domain/discovery/keys.ts';
import { hasAgentSettings, readAgentSettings } from '../domain/machine-config.ts';
import { HTTPS_FOLDER, HTTPS_SETTINGS } from '../domain/machines/https.ts';
import { SIGN_IN_SETTINGS } from '../domain/machines/sign-in.ts';
import { servicesCaCertificateStoreKey } from '../domain/zone/steps/access-steps.ts';
import { httpsCertificatesFolder } from '../domain/zone/spec/https.ts';
import { connectToDiscoveryEtcd } from './discovery/client.ts';
import { MachineFiles } from './host/files.ts';
import { SealedSecrets } from './host/sealed-secrets.ts';
import {
  discoveryEtcdConnectionSettings,
  readMachineConfig,
  runUntilStopped,
  requiredEnv,
} from './host/settings.ts';
import { openMachineStore } from './host/store.ts';
import { InstalledCertificates } from './https/installed.ts';
import { resolvesToBorder } from './https/dns-checks.ts';
import { orderCertificate } from './https/lego.ts';
import { ACME_ACCOUNT_KEY_OBJECT } from './https/pem.ts';
import { runPublicCertificateAgent } from './https/run.ts';
import { runSignInSecretsSync } from './https/sign-in.ts';
import { INGRESS_SETTINGS } from '../domain/machines/ingress.ts';

const config = readMachineConfig();
const { domain, zone, region, storePrefix } = config;
const https = readAgentSettings(config, HTTPS_SETTINGS);
const instanceId = requiredEnv('ZW_INSTANCE_ID');
const folder = httpsCertificatesFolder(zone, storePrefix);

await runUntilStopped(async (signal) => {
  const store = await openMachineStore(config);
  const files = new MachineFiles('/');
  const installed = new InstalledCertificates(files, HTTPS_FOLDER);
  // Zones created by earlier releases have no services CA, and no service that uses TLS.
  const authority = await store.get(servicesCaCertificateStoreKey({ facts: { storePrefix }, zone }));
  if (authority !== undefined) installed.writeAuthority(authority);
  const certificates = runPublicCertificateAgent({
    signal,
    instanceId,
    installed,
    servesIngresses: hasAgentSettings(config, INGRESS_SETTINGS),
    domain,
    publicDomain: https.domain ?? domain,
    challenge: https.challenge,
    directory: https.directory,
    open: () =>
      connectToDiscoveryEtcd(
        discoveryEtcdConnectionSettings(config, 'discovery-router'),
        routerReportKey(instanceId),
      ),
    store: {
      get: (name) => store.get(`${folder}${name}`),
      put: (name, text) => store.putSealed(`${folder}${name}`, text),
    },
    pointsHere: (host) => resolvesToBorder(`border.${domain}`, host),
    order: (host, accountKey, stopped) =>
      https.orders === false
        ? Promise.reject(new Error('the temporary zone of a drill orders no certificates'))
        : orderCertificate({
            ...https,
            // The host of an Ingress can be in a domain that is not in Route 53.
            challenge: host.startsWith('*') ? https.challenge : undefined,
            region,
            host,
            accountKey,
            program: '/usr/bin/lego',
            signal: stopped,
          }),
  });
  const sealed = new SealedSecrets(files, store);
  const accountKey = () => store.get(`${folder}${ACME_ACCOUNT_KEY_OBJECT}`);
  const secrets = hasAgentSettings(config, SIGN_IN_SETTINGS)
    ? [runSignInSecretsSync({ files, sealed, accountKey }, signal)]
    : [];
  await Promise.all([certificates, ...secrets]);
});
