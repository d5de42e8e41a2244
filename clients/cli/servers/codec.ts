/** `zonewright payload-key` and `zonewright codec-server`: the commands of payload encryption. */
import { Option } from 'commander';
import { readFileSync } from 'node:fs';
import { ClientError } from '../../../connections/errors.ts';
import type { PayloadKeySettings } from '../../../domain/payload-encryption.ts';
import { waitForShutdownSignal } from '../../shutdown-signal.ts';
import { commandAction, type Output } from '../../terminal/output.ts';
import type { CliCommand } from '../shared/command.ts';

interface KeyFlags {
  readonly kmsKey?: string;
  readonly file?: string;
}

interface ServerFlags {
  readonly listen: string;
  readonly certFile?: string;
  readonly keyFile?: string;
  readonly plaintext?: true;
}

export function addCodecCommands(program: CliCommand): void {
  program
    .command('codec-server')
    .description('decrypt payloads for the Temporal UI and the temporal CLI')
    .option(
      '--listen <address:port>',
      'address to listen on; any but loopback needs TLS and $ZONEWRIGHT_CODEC_PASSWORD',
      '127.0.0.1:8888',
    )
    .option('--cert-file <file>', "PEM file of the server's TLS certificate")
    .option('--key-file <file>', "PEM file of the certificate's private key")
    .addOption(
      new Option('--plaintext', 'serve HTTP on any address, behind a proxy that terminates TLS').conflicts(
        'certFile',
      ),
    )
    .example('codec-server', 'Serve this machine only')
    .example('codec-server --listen 0.0.0.0:8888 --cert-file tls.crt --key-file tls.key', 'Serve a team')
    .action(commandAction(runCodecServer));
  program
    .command('payload-key')
    .description('create a key that encrypts payloads in Temporal, and print its context entry')
    .addOption(
      new Option('--kms-key <key>', 'protect the key with this KMS key: an id, ARN or alias').conflicts(
        'file',
      ),
    )
    .option('--file <file>', 'write the key to this new file')
    .example('payload-key --kms-key alias/zonewright-payloads')
    .example('payload-key --file /etc/zonewright/payload.key')
    .action(commandAction(printNewKey));
}

async function runCodecServer(output: Output, flags: ServerFlags): Promise<void> {
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { loadPayloadCodec } = await import('../../../connections/payloads/keys.ts');
  const { PASSWORD_VARIABLE, serveCodec } = await import('../../codec-server.ts');
  const { readSecretFromEnv } = await import('../../secret.ts');
  const context = loadContext();
  if (context.payloadEncryption === undefined)
    throw new ClientError(
      'usage',
      `Cannot start the codec server: context "${context.name}" has no "payloadEncryption"`,
    );
  const { server, url } = await serveCodec({
    context,
    listen: flags.listen,
    password: readSecretFromEnv(process.env, PASSWORD_VARIABLE),
    tls: await readTlsFiles(flags),
    plaintext: flags.plaintext,
    codec: await loadPayloadCodec(context),
  });
  if (context.temporal.ui === undefined)
    output.progress(
      `warning: no browser may use this server: context "${context.name}" has no "temporal.ui"`,
    );
  output.result({ format: 'codec-server/1', url }, url);
  await waitForShutdownSignal();
  server.close();
  server.closeAllConnections();
}

async function readTlsFiles({
  certFile,
  keyFile,
}: ServerFlags): Promise<{ cert: Buffer; key: Buffer } | undefined> {
  if (certFile === undefined && keyFile === undefined) return undefined;
  if (certFile === undefined || keyFile === undefined)
    throw new ClientError('usage', 'Specify both "--cert-file" and "--key-file"');
  const { createSecureContext } = await import('node:tls');
  try {
    const pair = { cert: readFileSync(certFile), key: readFileSync(keyFile) };
    createSecureContext(pair);
    return pair;
  } catch (cause) {
    throw new ClientError('usage', `Cannot serve TLS with "${certFile}" and "${keyFile}"`, {
      cause,
      expectation: 'PEM files of a certificate and its private key',
    });
  }
}

async function printNewKey(output: Output, flags: KeyFlags): Promise<void> {
  const { stringify } = await import('yaml');
  const key = await createKey(flags);
  output.progress(
    'Add this key to the context of every Temporal worker, zone proxy and user, and restart the servers. Only then set "payloadEncryption.encryptWith".',
  );
  const entry = stringify({ payloadEncryption: { keys: [key] } }, { lineWidth: 0 });
  output.result({ format: 'payload-key/1', key }, entry.trimEnd());
}

async function createKey({ kmsKey, file }: KeyFlags): Promise<PayloadKeySettings> {
  const { loadContext } = await import('../../../connections/contexts.ts');
  const { createFilePayloadKey, createKmsPayloadKey } = await import('../../../connections/payloads/keys.ts');
  if (file) return createFilePayloadKey(file);
  if (kmsKey) return createKmsPayloadKey(loadContext(), kmsKey);
  throw new ClientError('usage', 'Cannot create a payload key: specify "--kms-key" or "--file"');
}
