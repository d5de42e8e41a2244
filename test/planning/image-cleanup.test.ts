/** Which images `image gc` considers for deletion. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { imagesToGarbageCollect } from '../../planning/images/catalog.ts';

test('the newest verified images of each recipe stay, and so does an image that is being baked', () => {
  const image = (day, more = {}) => ({
    id: day,
    createdAt: `2026-01-0${day}`,
    recipe: 'zone',
    state: 'available',
    verified: true,
    ...more,
  });
  const images = [
    image(1, { recipe: 'other' }),
    image(2),
    image(3),
    image(4),
    image(5, { verified: false }),
    image(6, { verified: false, state: 'pending' }),
  ];
  assert.deepEqual(
    imagesToGarbageCollect(images, 2).map(({ id }) => id),
    [5, 2],
  );
});
