# Makes a builder into what its recipe says, cleans it and powers it off.
GONE = "@CLEANED_PATHS@"


def clean(session):
    """So that no two machines of the image are taken for one, and none for the builder."""
    session.run("cloud-init", "clean", "--logs")
    for pattern in GONE:
        for path in glob.glob(ROOT + pattern):
            shutil.rmtree(path) if os.path.isdir(path) and not os.path.islink(path) else os.unlink(path)
    apt(session, "clean")
    # Empty, not absent: an absent one means first boot, which would reset which units are enabled.
    pathlib.Path(ROOT + "/etc/machine-id").write_text("")
    bus = pathlib.Path(ROOT + "/var/lib/dbus/machine-id")
    if bus.exists() and not bus.is_symlink():
        bus.unlink()
    pathlib.Path(ROOT + "/etc/hostname").write_text("localhost\n")
    left = [path for pattern in GONE for path in glob.glob(ROOT + pattern)]
    # A running journal may make its folder anew at any moment; what it writes is of the builder's shutdown only.
    left = [path for path in left if "/journal/" not in path]
    if left:
        raise RuntimeError("cannot clean the image: %s came back" % ", ".join(left))


def proxy_variables():
    """Variables and no files, so that the image keeps nothing of it. Some programs read only upper case."""
    proxy = json.loads((WORK / "recipe.json").read_text()).get("proxy")
    if not proxy:
        return {}
    direct = ",".join(["localhost", "127.0.0.1", "169.254.169.254", *proxy["except"]])
    variables = {"http_proxy": proxy["url"], "https_proxy": proxy["url"], "no_proxy": direct}
    return {**variables, **{name.upper(): value for name, value in variables.items()}}


def upgrade_packages(session):
    # Without --error-on, apt only warns about an archive that it cannot reach, and then finds nothing to upgrade.
    apt(session, "update", "-q", "--error-on=any")
    # Not only the security archive: a point release takes over its fixes. A fixed kernel is a new package.
    apt(session, "upgrade", "-y", "-q", "--with-new-pkgs", "-oDpkg::Options::=--force-confold")


def bake(session, params):
    if not shutil.which("apt-get"):
        raise RuntimeError("the source image has no apt-get: expected Debian or a system based on it")
    machine_id = pathlib.Path(ROOT + "/etc/machine-id").read_text().strip()
    archive = ROOT + "/var/tmp/zonewright-recipe.tar.gz"
    session.say("fetching recipe %s" % params["digest"])
    retried(600, lambda: session.store.fetch(params["recipeKey"], archive, params["archiveSha256"]))
    files = unpack(session, archive)
    session.variables = proxy_variables()
    if params.get("upgrade"):
        upgrade_packages(session)
    recipe = install(session, archive, files)
    os.unlink(archive)
    manifest = {"bakeId": params["bakeId"], "recipe": recipe["name"], "digest": params["digest"],
                "builder": {"instanceId": metadata("meta-data/instance-id"),
                            "machineId": hashlib.sha256(machine_id.encode()).hexdigest()},
                "files": {path: sha256_of(ROOT + path) for path in files}, "test": recipe["test"]}
    clean(session)
    os.makedirs(ROOT + "/etc/zonewright", exist_ok=True)
    pathlib.Path(ROOT + "/etc/zonewright/image.json").write_text(json.dumps(manifest, indent=1, sort_keys=True))
    os.sync()
    return {}


def main(params):
    store = Store(params["bucket"], params["region"])
    attempt = params.get("attempt") or retried(300, lambda: metadata("meta-data/instance-id"))
    place = params["prefix"] + attempt
    session = Session(store, place + "/log", place + "/result.json")
    session.finish(lambda: bake(session, params))


if __name__ == "__main__":
    main(json.loads(pathlib.Path(sys.argv[1]).read_text()))
