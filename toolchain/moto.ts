import { pythonServer } from './python-server.ts';

/**
 * Starts moto with two speed patches that do not change its responses. Unpatched, it lists its own modules and methods on
 * every call (half of the call's time), and scans all tags in the account per resource (minutes with hundreds of instances).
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

/** The AWS emulator behind the sandbox's AWS API proxy. */
export const moto = pythonServer({
  name: 'moto',
  version: '5.2.7',
  command: 'moto_server',
  main: MAIN,
});
