// Channel roles, and what the signed-in user may do. The daemon enforces this; the console only
// hides controls that would be refused. The role of a restricted token is unknown, so it sees all.
import {status} from "./monitor.js";

/** Returns the roles that a channel offers, as options for `select`. raft and sql channels have no `relay`. */
export const rolesIn = ({has}) => [
  ["read", "read: can read"],
  ["write", "write: can read and write"],
  ["send", `send: can write, but not read${has.consensus ? "; also for a hub" : ""}`],
  ...has.consensus ? [] : [["relay", "relay: for a hub; cannot read or write"]],
  ["admin", "admin: can also manage members"],
];

export const isDaemonAdmin = () => (status().system?.role ?? "admin") === "admin";

/** True if the user may do what is not bound to one channel, which a restricted token never may. */
export const mayManageDaemon = () => status().system?.role === "admin";

export const mayWrite = (channel) => channel.writable && status().system?.role !== "read";

/** This daemon's role in the channel. Undefined if it has none, or if the token is restricted. */
export function ownRole(channel) {
  const identity = status().system?.identity;
  return channel.members?.find(({id}) => id === identity)?.role;
}

/** True if this daemon is an admin of the channel, whatever the user's token allows. */
export const hasAdminRole = (channel) => !status().system?.identity || ownRole(channel) === "admin";

export const mayManage = (channel) => isDaemonAdmin() && hasAdminRole(channel);

export const managedChannels = () => status().channels.filter(mayManage);
