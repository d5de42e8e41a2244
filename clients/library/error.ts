import type * as api from './api.ts';

type ErrorType = api.ZonewrightClientError['type'];

const EXIT_CODES = { failed: 1, usage: 2, refused: 3, waiting: 4 } as const;

interface ErrorDetails {
  readonly cause?: unknown;
  readonly expectation?: string | undefined;
  readonly issues?: api.ZonewrightClientError['issues'];
}

/** The library's error; `api.ts` describes its fields. This file imports no code, so it loads on any version of Node. */
export class ZonewrightClientError extends Error implements api.ZonewrightClientError {
  override readonly name: string = 'ZonewrightClientError';
  readonly type: ErrorType;
  readonly exitCode: api.ZonewrightClientError['exitCode'];
  readonly expectation: string | undefined;
  readonly issues: api.ZonewrightClientError['issues'];

  constructor(type: ErrorType, message: string, { cause, expectation, issues = [] }: ErrorDetails = {}) {
    super(message, cause === undefined ? undefined : { cause });
    this.type = type;
    this.exitCode = EXIT_CODES[type];
    this.expectation = expectation;
    this.issues = issues;
  }
}

/** Returns the error type that one of the CLI's exit codes stands for. */
export const errorTypeOf = (exitCode: number): ErrorType =>
  (Object.keys(EXIT_CODES) as ErrorType[]).find((type) => EXIT_CODES[type] === exitCode) ?? 'failed';
