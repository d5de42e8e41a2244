/** The part of https://protobuf.dev/programming-guides/encoding/ that the container runtime's messages and Kubernetes' stored objects use. */

type Field = readonly [number: number, value: number | string | Buffer];

const VARINT = 0;
const FIXED_64 = 1;
const BYTES = 2;
const FIXED_32 = 5;

const varint = (value: number): number[] =>
  value < 128 ? [value] : [(value % 128) + 128, ...varint(Math.floor(value / 128))];

/** @param fields a number must be a whole number that is not negative */
export const encodeMessage = (...fields: readonly Field[]): Buffer =>
  Buffer.concat(
    fields.flatMap(([number, value]) => {
      if (typeof value === 'number') return Buffer.from([...varint(number * 8 + VARINT), ...varint(value)]);
      const bytes = Buffer.from(value);
      return [Buffer.from([...varint(number * 8 + BYTES), ...varint(bytes.length)]), bytes];
    }),
  );

/** A decoded message, whose fields are read by number. */
export class Message {
  readonly #fields: Field[] = [];

  constructor(bytes: Buffer = Buffer.alloc(0)) {
    let at = 0;
    const readVarint = (): number => {
      const byte = bytes.readUInt8(at++);
      return byte < 128 ? byte : byte - 128 + 128 * readVarint();
    };
    const readBytes = (length: number): Buffer => bytes.subarray(at, (at += length));
    while (at < bytes.length) {
      const tag = readVarint();
      const type = tag % 8;
      const length = type === FIXED_64 ? 8 : type === FIXED_32 ? 4 : undefined;
      const value = type === VARINT ? readVarint() : readBytes(length ?? readVarint());
      this.#fields.push([Math.floor(tag / 8), value]);
    }
  }

  #values = (field: number) => this.#fields.flatMap(([number, value]) => (number === field ? [value] : []));

  number = (field: number): number => Number(this.#values(field)[0] ?? 0);
  text = (field: number): string => this.#values(field)[0]?.toString() ?? '';
  texts = (field: number): string[] => this.#values(field).map(String);
  buffers = (field: number): Buffer[] => this.#values(field) as Buffer[];
  message = (field: number): Message => this.messages(field)[0] ?? new Message();
  messages = (field: number): Message[] => this.buffers(field).map((value) => new Message(value));
  map = (field: number): Record<string, string> =>
    Object.fromEntries(this.messages(field).map((entry) => [entry.text(1), entry.text(2)]));
}
