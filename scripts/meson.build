# The units go where systemd looks below any prefix (/usr/local/lib/systemd too); `systemctl enable --now ptwopd` is left to
# the administrator, after `systemd-sysusers` and `systemd-tmpfiles --create` (a package does both by itself).
if systemd_dep.found()
  lib = get_option('prefix') / 'lib'
  install_data('systemd/ptwopd.service', 'systemd/ptwopd.socket',
    'systemd/ptwopd-backup.service', 'systemd/ptwopd-backup.timer', install_dir: lib / 'systemd/system')
  install_data('systemd/user/ptwopd.service', 'systemd/user/ptwopd.socket',
    'systemd/user/ptwopd-backup.service', 'systemd/user/ptwopd-backup.timer', install_dir: lib / 'systemd/user')
  install_data('systemd/sysusers.conf', rename: 'ptwop.conf', install_dir: lib / 'sysusers.d')
  install_data('systemd/tmpfiles.conf', rename: 'ptwop.conf', install_dir: lib / 'tmpfiles.d')
endif
