"""The scenarios. Each is a function of an app and a `Devices`, whose two devices are the desk and the laptop."""

DESK, LAPTOP = "desk", "laptop"


def install(devices, release):
    devices.join()
    devices.migrate(DESK, release)
    devices.use(DESK, "start")
    devices.sync()
    devices.migrate(LAPTOP, release)
    devices.sync()


def work_apart(devices):
    devices.use(DESK, "work")
    devices.use(LAPTOP, "work")


def finish(app, devices, more_conflicts=()):
    """Checks the merged rows, and that the app can go on with them."""
    devices.check(app.conflicts + more_conflicts)
    devices.use(LAPTOP, "finish")
    devices.check(set(app.conflicts + more_conflicts) - set(app.ended))


def migrate_then_sync(app, devices):
    devices.join()
    devices.migrate(DESK)
    devices.use(DESK, "start")
    devices.migrate(LAPTOP)
    devices.sync()
    work_apart(devices)
    finish(app, devices)


def sync_then_migrate(app, devices):
    install(devices, len(app.releases) - 1)
    work_apart(devices)
    finish(app, devices)


def import_file(app, devices):
    devices.import_file("start")
    devices.join()
    devices.migrate(LAPTOP)
    devices.check(())
    work_apart(devices)
    finish(app, devices)


def collision(app, devices):
    install(devices, len(app.releases) - 1)
    devices.use(DESK, "collide")
    devices.use(LAPTOP, "collide")
    devices.check_listed(app.collision)
    devices.check_agreed()


def upgrade_in_order(app, devices):
    install(devices, 0)
    devices.use(LAPTOP, "work")
    for device in (DESK, LAPTOP):
        devices.sync()
        devices.migrate(device)
    devices.check(())


def upgrade_after_sync(app, devices):
    install(devices, 0)
    devices.migrate(DESK)
    work_apart(devices)
    devices.check_listed([f"unconverted {table}" for table in app.unconverted])
    devices.migrate(LAPTOP)
    devices.accept_tables(app.whole_tables)
    finish(app, devices, app.hidden_in_upgrade)


def upgrade_before_sync(app, devices):
    install(devices, 0)
    devices.migrate(DESK)
    work_apart(devices)
    devices.migrate(LAPTOP)
    devices.accept_tables(app.whole_tables)
    finish(app, devices)


def upgrade_refused(app, devices):
    install(devices, 0)
    with devices.assertRaisesRegex(AssertionError, app.refusal):
        devices.migrate(DESK)
    work_apart(devices)
    finish(app, devices)


def take_releases(app, devices, upgrades):
    install(devices, 0)
    for device, release in upgrades:
        if app.stops_when_behind and (devices.releases[DESK], devices.releases[LAPTOP]) == (2, 0):  # It has received release 1.
            devices.check_refused(LAPTOP, "work")
            devices.migrate(LAPTOP)
        work_apart(devices)
        devices.sync()
        devices.migrate(device, release)
    work_apart(devices)
    devices.accept_tables(app.whole_tables)
    devices.check(app.conflicts)


def each_release_first(app, devices):
    take_releases(app, devices, [(DESK, 1), (DESK, 2), (LAPTOP, 2)])


def skipping_first(app, devices):
    take_releases(app, devices, [(LAPTOP, 2), (DESK, 1), (DESK, 2)])


def of(app):
    """Returns the app's scenarios by name."""
    if app.driver == "recipes":
        chosen = [upgrade_in_order, each_release_first, skipping_first]
    else:
        chosen = [migrate_then_sync, sync_then_migrate, import_file]
        chosen += [collision] if app.collision else []
        if len(app.releases) > 1:
            chosen += [upgrade_refused] if app.refusal else [upgrade_in_order, upgrade_after_sync, upgrade_before_sync]
    return {scenario.__name__.replace("_", "-"): scenario for scenario in chosen}
