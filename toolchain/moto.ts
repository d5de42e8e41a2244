import { pythonServer } from './python-server.ts';

/**
 * Its answers stay the same. As it comes, it lists its own folders and methods for each call, which is half of the time of one, and
 * searches all tags of the account for those of each thing: minutes where there are hundreds of instances.
 */
const MAIN = `
from functools import cache
from types import SimpleNamespace
from moto import backends
from moto.core import responses
from moto.ec2.models.tags import TagBackend
from moto.server import main

modules = list(backends.list_of_moto_modules())
backends.list_of_moto_modules = lambda: modules
responses.method_names_from_class = cache(responses.method_names_from_class)
search = TagBackend.describe_tags

def describe_tags(self, filters=None):
    ids = (filters or {}).get("resource-id", [])
    if len(ids) != 1 or len(filters) != 1 or "*" in ids[0] or "?" in ids[0]:
        return search(self, filters)
    return search(SimpleNamespace(tags={ids[0]: dict(self.tags.get(ids[0], {}))}))

TagBackend.describe_tags = describe_tags
main()
`;

/** The AWS emulator behind the sandbox's front. */
export const moto = pythonServer({
  name: 'moto',
  version: '5.2.5',
  command: 'moto_server',
  main: MAIN,
});
