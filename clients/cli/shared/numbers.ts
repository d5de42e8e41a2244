/** Numbers that people give as options. */
import { InvalidArgumentError } from 'commander';

/** Reads a number of digits alone, within bounds. */
export const whole =
  (least: number, most = Number.MAX_SAFE_INTEGER, expected = 'a whole number') =>
  (text: string): number => {
    const number = /^(0|[1-9]\d*)$/.test(text) ? Number(text) : Number.NaN;
    if (number >= least && number <= most) return number;
    throw new InvalidArgumentError(`Expected ${expected}.`);
  };

/** More machines, instances or revisions than this nobody means. */
const MOST = 9_999;

export const portNumber = whole(1, 65_535, 'a port from 1 to 65535');
export const wholeNumber = whole(0, MOST);
/** With or without the sign: `25` or `25%`. */
export const percent = (text: string): number => wholePercent(text.replace(/%$/, ''));
const wholePercent = whole(0, 100, 'a percentage from 0 to 100');
export const count = whole(1, MOST, 'a whole number of at least 1');

/** A number, or a percentage as it is written. */
export const countOrPart = (text: string): number | string =>
  /^([1-9]\d?|100)%$/.test(text) ? text : orPart(text);
const orPart = whole(1, MOST, 'a whole number of at least 1, or a percentage, e.g. 25%');
