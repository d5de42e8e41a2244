import { join } from 'node:path';
import { parse } from '../domain/input/parse.ts';
import { priceListSchema, type PriceList } from '../domain/costs.ts';
import { readYamlFile } from './yaml-file.ts';

/** The list that comes with zonewright. */
const OURS = join(import.meta.dirname, 'prices.yaml');

/**
 * The prices that plans are reckoned with.
 *
 * @param path what the context names as "prices"
 * @throws {InvalidInput} naming the file and what is wrong in it
 */
export async function readPrices(path = OURS): Promise<PriceList> {
  return parse(priceListSchema, await readYamlFile(path, 'the price list', priceListSchema), path);
}
