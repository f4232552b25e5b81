// The table of ptwopd's settings. Its flags, its help, the configuration file and the man page that
// ptwopctl prints are made from it.
#pragma once
#include <array>
#include <cstdint>
#include <string>
#include <string_view>

namespace ptwop {

struct Setting {
  /// The first two cannot be in the configuration file. The others name the TOML type there.
  enum Form : uint8_t { flag_only, flag_or_variable, text, number, texts, boolean };

  std::string_view name;   ///< Without dashes in front.
  std::string_view value;  ///< The value's name in the help; empty if it takes none.
  Form form;
  std::string_view example;  ///< A value in TOML.
  std::string_view help;

  bool is_in_file() const { return form > flag_or_variable; }
  /// Returns its environment variable, or "" if it has none.
  std::string variable() const {
    std::string out = "PTWOP_";
    for (const char c : name) out += c == '-' ? '_' : static_cast<char>(c - 'a' + 'A');
    return form == flag_only ? "" : out;
  }
};

inline constexpr std::array kSettings = {
    Setting{"data", "DIR", Setting::text, "\"/srv/ptwop\"",
            "The data folder. It holds one identity, which is generated at the first start, and "
            "only one daemon can use it at a time. Default: $XDG_STATE_HOME/ptwop, "
            "~/.local/state/ptwop, or /var/lib/ptwop as a system service."},
    Setting{
        "socket", "PATH", Setting::text, "\"/run/ptwop/rpc.sock\"",
        "The path of the unix socket, at most 107 bytes. Default: $XDG_RUNTIME_DIR/ptwop/rpc.sock, "
        "/run/ptwop/rpc.sock as a system service, else rpc.sock in the data folder."},
    Setting{"kubo", "ADDRESS", Setting::text, "\"http://127.0.0.1:5001\"",
            "Kubo's RPC API as a URL or a multiaddr, or none. Default: the address in "
            "$IPFS_PATH/api or ~/.ipfs/api. The daemon retries until Kubo responds."},
    Setting{"kubo-auth-file", "FILE", Setting::text, "\"/etc/ptwop/kubo-auth\"",
            "A file with the secret for Kubo's API, in the format of API.Authorizations: "
            "bearer:TOKEN, basic:USER:PASSWORD, basic:BASE64 or a token alone. The file must not "
            "be readable by other users."},
    Setting{
        "clients", "RULES", Setting::texts, "[\"uid:1001=read\", \"gid:100=write\"]",
        "Access rules for other local users, comma-separated: uid:NUMBER=ROLE or gid:NUMBER=ROLE, "
        "where ROLE is read, write or admin. The configuration file takes an array: clients = "
        "[\"uid:1001=read\", \"gid:100=write\"]. The socket's folder must belong to one of their "
        "groups and have mode 0750. Without rules, all members of that group are admins."},
    Setting{"http", "ADDRESS", Setting::text, "\"127.0.0.1:8421\"",
            "Also serve HTTP on 127.0.0.1:PORT, [::1]:PORT or unix:/path/to/socket. Clients need "
            "an access token (ptwopctl token add)."},
    Setting{"http-host", "NAMES", Setting::texts, "[\"db.example.org\"]",
            "Additional host names that the HTTP server accepts, comma-separated."},
    Setting{"http-origin", "ORIGINS", Setting::texts, "[\"https://example.org\"]",
            "Additional allowed origins (CORS), such as https://example.org, comma-separated."},
    Setting{"http-trusted-proxy", "ADDRESSES", Setting::texts, "[\"127.0.0.1\"]",
            "Proxies whose X-Forwarded-For header names the client of an open channel, "
            "comma-separated: addresses, networks such as 10.0.0.0/8, or unix."},
    Setting{"http-behind-proxy", "", Setting::boolean, "true",
            "Allow any --http address, because a proxy provides TLS."},
    Setting{"no-connect", "", Setting::boolean, "true",
            "Do not connect Kubo to other members, exchange addresses or search the DHT."},
    Setting{"topics", "N", Setting::number, "300",
            "The maximum number of pubsub subscriptions (default 300). With more channels, active "
            "ones take priority and the others rotate: with C channels, each is subscribed once "
            "every C/4 seconds."},
    Setting{"trust-clock-after", "TIME", Setting::number, "\"1d\"",
            "After the clock has jumped forward by more than a day, nothing is erased by the new "
            "time until another member's clock agrees, or the daemon has run for this long in "
            "total (default 1d). 0 trusts the clock at once."},
    Setting{
        "auto-repair", "", Setting::boolean, "true",
        "Repair a damaged data folder without an operator. This never forces a new Raft group."},
    Setting{
        "scrub-every", "TIME", Setting::number, "\"7d\"",
        "Verify all checksums in the background at this interval (default 7d). 0 turns that off."},
    Setting{"transaction-limit", "TIME", Setting::number, "\"30m\"",
            "Roll back an IMMEDIATE transaction of SQL that is still open after this time (default "
            "30m). 0 is no limit."},
    Setting{"log-level", "L", Setting::text, "\"info\"", "debug, info, warn or error."},
    Setting{"config", "FILE", Setting::flag_or_variable, "",
            "The configuration file (TOML). Default: $XDG_CONFIG_HOME/ptwop/ptwopd.toml, else "
            "/etc/ptwop/ptwopd.toml."},
    Setting{"check-config", "", Setting::flag_only, "",
            "Print the effective configuration and exit."},
    Setting{"restore", "FROM", Setting::flag_only, "",
            "Restore the data folder from the backup in FROM (see ptwopctl backup) and exit. The "
            "data folder must be missing, empty or without channels."},
    Setting{"access", "CHOICE", Setting::flag_only, "",
            "With --restore: keep or drop the backup's HTTP access tokens and open channels. If it "
            "has any, a restore without this flag lists them, and asks on a terminal or fails."},
    Setting{"repair", "", Setting::flag_only, "",
            "Repair the data folder if it is damaged (see ptwopctl repair) and exit."},
    Setting{"passphrase-fd", "N", Setting::flag_only, "",
            "Read the private key's passphrase from the first line of this file descriptor. By "
            "default it is read from the systemd credential ptwop-passphrase, or else from the "
            "terminal. If it is wrong, the daemon changes nothing and exits with 78."},
    Setting{"set-passphrase", "", Setting::flag_only, "",
            "Encrypt the private key with a new passphrase, and exit. Stop the daemon first."},
    Setting{"remove-passphrase", "", Setting::flag_only, "",
            "Store the private key unencrypted, and exit. Stop the daemon first."},
    Setting{"new-passphrase-fd", "N", Setting::flag_only, "",
            "Read the new passphrase from this file descriptor, and not from the terminal."},
    Setting{"export-identity", "FILE", Setting::flag_only, "",
            "Write the private key to the new file FILE, encrypted with a separate passphrase, and "
            "exit. This works while the daemon runs."},
};

}  // namespace ptwop
