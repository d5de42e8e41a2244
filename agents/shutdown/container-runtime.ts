/**
 * Four calls of the Container Runtime Interface, through which the kubelet also stops containers. The field numbers are
 * those of https://github.com/kubernetes/cri-api/blob/master/pkg/apis/runtime/v1/api.proto.
 */
import { Client, credentials } from '@grpc/grpc-js';
import { encodeMessage, Message } from '../protobuf.ts';

export interface RunningContainer {
  readonly id: string;
  readonly sandboxId: string;
  /** The kubelet records the container's pod in the labels, and how to stop the container in the annotations. */
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
}

export interface ContainerRuntime {
  running(): Promise<readonly RunningContainer[]>;
  /** Empty for a pod that uses the node's network. */
  podIp(sandboxId: string): Promise<string>;
  /** Runs a command in a container, and returns its exit code. */
  exec(id: string, command: readonly string[], seconds: number): Promise<number>;
  /** Sends the container's stop signal, and SIGKILL after `seconds`. Returns when the container has stopped. */
  stop(id: string, seconds: number): Promise<void>;
}

const CONTAINER_RUNNING = 1;
/** How long a call may take, in addition to the time that it waits for a container. */
const CALL_SECONDS = 5;

export function connectContainerRuntime(address: string): ContainerRuntime {
  const client = new Client(address, credentials.createInsecure(), { 'grpc.enable_http_proxy': 0 });
  const call = (method: string, request: Buffer, seconds = 0): Promise<Message> =>
    new Promise((resolve, reject) => {
      client.makeUnaryRequest(
        `/runtime.v1.RuntimeService/${method}`,
        (bytes: Buffer) => bytes,
        (bytes) => new Message(bytes),
        request,
        { deadline: Date.now() + (seconds + CALL_SECONDS) * 1_000 },
        (error, response) => (error ? reject(error) : resolve(response ?? new Message())),
      );
    });
  return {
    async running() {
      const filter = encodeMessage([2, encodeMessage([1, CONTAINER_RUNNING])]);
      const containers = (await call('ListContainers', encodeMessage([1, filter]))).messages(1);
      return containers.map((one) => ({
        id: one.text(1),
        sandboxId: one.text(2),
        labels: one.map(8),
        annotations: one.map(9),
      }));
    },
    async podIp(sandboxId) {
      const status = (await call('PodSandboxStatus', encodeMessage([1, sandboxId]))).message(1);
      return status.message(5).text(1);
    },
    async exec(id, command, seconds) {
      const request = encodeMessage([1, id], ...command.map((word) => [2, word] as const), [3, seconds]);
      return (await call('ExecSync', request, seconds)).number(3);
    },
    async stop(id, seconds) {
      await call('StopContainer', encodeMessage([1, id], [2, seconds]), seconds);
    },
  };
}
