/**
 * Runs the team's Temporal worker until one node is removed: `node main.ts <zone> <node>`. `TEMPORAL_ADDRESS` and
 * `TEMPORAL_NAMESPACE` name the Temporal that zonewright uses.
 */
import { Client } from '@temporalio/client';
import { NativeConnection, Worker } from '@temporalio/worker';
import { loadPayloadCodec } from 'zonewright';
import * as activities from './activities.ts';
import type { removeDatabaseNode } from './workflows.ts';

const { TEMPORAL_ADDRESS: address = '127.0.0.1:7233', TEMPORAL_NAMESPACE: namespace = 'default' } =
  process.env;
const [zone = '', node = ''] = process.argv.slice(2);
const taskQueue = 'databases';

const connection = await NativeConnection.connect({ address });
// Only needed if zonewright's context has "payloadEncryption".
const dataConverter = { payloadCodecs: [await loadPayloadCodec()] };
const workflowsPath = `${import.meta.dirname}/workflows.ts`;
const worker = await Worker.create({
  connection,
  namespace,
  dataConverter,
  taskQueue,
  workflowsPath,
  activities,
});
const result = new Client({ connection, namespace, dataConverter }).workflow.execute<
  typeof removeDatabaseNode
>('removeDatabaseNode', { taskQueue, workflowId: `database-${zone}-${node}`, args: [zone, node] });
console.log(await worker.runUntil(result));
await connection.close();
