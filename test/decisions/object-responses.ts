import type { Responses } from './response-types.ts';

export const objectResponses: Pick<Responses, 'objects.ofUsers'> = {
  'objects.ofUsers': () => ({ count: 0, first: [], kinds: {} }),
};
