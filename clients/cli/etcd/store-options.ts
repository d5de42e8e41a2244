import type { CliCommand } from '../shared/command.ts';

/** Adds the options that name a bucket. */
export const withStoreOptions = (
  command: CliCommand,
  store: string = "read from s3://BUCKET[/FOLDER], without a context (default: the context's store)",
): CliCommand =>
  command
    .option('--store <url>', store)
    .option('--store-endpoint <url>', "URL of an S3-compatible store (default: the AWS CLI's, or AWS)")
    .option(
      '--store-region <name>',
      "region of the bucket (default: the one that the bucket reports, or the AWS CLI's)",
    )
    .option(
      '--store-cacert <file>',
      "certificate of the store's private CA (default: the AWS CLI's CA bundle)",
    );
