import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from '../../domain/input/parse.ts';
import { priceListSchema, type PriceList } from '../../domain/costs.ts';
import { readYamlFile } from '../input/yaml-file.ts';

/** The price list that ships with zonewright. */
const DEFAULT_PRICES = join(import.meta.dirname, 'prices.yaml');
/** The package has the same list as JSON, which is much faster to read. */
const BUILT_PRICES = join(import.meta.dirname, 'prices.json');

/**
 * Reads the price list for cost estimates in plans.
 *
 * @param path the context's `prices` setting
 * @throws {InvalidInput} if the file is invalid
 */
export async function readPrices(path = DEFAULT_PRICES): Promise<PriceList> {
  if (path === DEFAULT_PRICES && existsSync(BUILT_PRICES))
    return parse(priceListSchema, JSON.parse(readFileSync(BUILT_PRICES, 'utf8')), path);
  return parse(priceListSchema, await readYamlFile(path, 'the price list', priceListSchema), path);
}
