/** Parsers for numeric options. */
import { InvalidArgumentError } from 'commander';

/** Returns a parser for decimal integers within the bounds, inclusive. */
export const integerParser =
  (min: number, max = Number.MAX_SAFE_INTEGER, expected = 'a whole number') =>
  (text: string): number => {
    const number = /^(0|[1-9]\d*)$/.test(text) ? Number(text) : Number.NaN;
    if (number >= min && number <= max) return number;
    throw new InvalidArgumentError(`Expected ${expected}.`);
  };

/** Upper bound for counts of machines, instances and revisions. A larger value is almost certainly a typo. */
const MAX_COUNT = 9_999;

export const parsePort = integerParser(1, 65_535, 'a port from 1 to 65535');
export const parseWholeNumber = integerParser(0, MAX_COUNT);
/** Parses a percentage from 0 to 100, written as `25` or `25%`. */
export const parsePercent = (text: string): number => wholePercent(text.replace(/%$/, ''));
const wholePercent = integerParser(0, 100, 'a percentage from 0 to 100');
export const parseCount = integerParser(1, MAX_COUNT, 'a whole number of at least 1');

/** Parses a count. A percentage is returned unchanged, as a string. */
export const parseCountOrPercent = (text: string): number | string =>
  /^([1-9]\d?|100)%$/.test(text) ? text : parseBatchCount(text);
const parseBatchCount = integerParser(
  1,
  MAX_COUNT,
  'a whole number of at least 1, or a percentage, e.g. 25%',
);
