// member.list: one row for each machine, across all channels.
#include "rpc/machine_names.h"
#include "rpc/methods/each_channel.h"

namespace ptwop::rpc {
namespace {

struct ListedRole {
  std::string_view channel, role;
  std::optional<uint64_t> wrote_ms = {};
};

struct MachineRow {
  std::vector<ListedRole> roles;
  std::string version;
  uint64_t wrote_ms = 0, heard_ms = 0;
  bool is_app_behind = false;
};

struct InvitationRow {
  std::vector<ListedRole> roles;
  std::string name;
  uint64_t expires_ms = 0;
};

void render_roles(json::Writer& w, const std::vector<ListedRole>& roles) {
  w.key("roles").array();
  for (const auto& [channel, role, wrote_ms] : roles) {
    w.object().members("channel", channel, "role", role);
    if (wrote_ms) w.members("wrote_ms", *wrote_ms);
    w.end_object();
  }
  w.end_array();
}

/// Returns the rows in the order of their names. Those without a name come last.
template <class Row, class NameOf>
auto by_name(const std::map<std::string, Row>& rows, const NameOf& name_of) {
  std::map<std::tuple<bool, std::string_view, std::string_view>, const Row*> sorted;
  for (const auto& [id, row] : rows) {
    const std::string_view name = name_of(id, row);
    sorted[{name.empty(), name, id}] = &row;
  }
  return sorted;
}

void render_machines(json::Writer& w, const AllMembers& all, const MachineNames& names,
                     std::string_view me) {
  std::map<std::string, MachineRow> rows;
  for (const auto& [channel, members] : all.channels)
    for (const engine::Member& member : members.now) {
      MachineRow& row = rows[member.id];
      row.roles.push_back({channel->name, member.role, member.wrote_ms});
      if (!member.version.empty()) row.version = member.version;
      row.wrote_ms = std::max(row.wrote_ms, member.wrote_ms.value_or(0));
      row.heard_ms = std::max({row.heard_ms, member.active_ms, row.wrote_ms});
      row.is_app_behind |= member.is_app_behind;
    }
  w.key("members").array();
  for (const auto& [place, row] :
       by_name(rows, [&](const std::string& id, const auto&) { return names.of(id); })) {
    const auto& [has_no_name, name, id] = place;
    w.object().members("id", id);
    if (!has_no_name) w.members("name", name);
    if (id == me) w.members("self", true);
    render_roles(w, row->roles);
    if (row->wrote_ms) w.members("wrote_ms", row->wrote_ms);
    if (row->heard_ms && id != me) w.members("heard_ms", row->heard_ms);
    if (!row->version.empty()) w.members("version", row->version);
    if (row->is_app_behind) w.members("app_behind", true);
    w.end_object();
  }
  w.end_array();
}

void render_open_invitations(json::Writer& w, const AllMembers& all) {
  std::map<std::string, InvitationRow> rows;
  for (const auto& [channel, members] : all.channels)
    for (const engine::Invitation& invitation : members.invitations) {
      InvitationRow& row = rows[invitation.id];
      row.roles.push_back({channel->name, invitation.role});
      if (!invitation.name.empty()) row.name = invitation.name;
      row.expires_ms = invitation.expires_ms;
    }
  w.key("invitations").array();
  for (const auto& [place, row] :
       by_name(rows, [](const auto&, const InvitationRow& one) -> auto& { return one.name; })) {
    const auto& [has_no_name, name, id] = place;
    w.object().members("id", id);
    if (!has_no_name) w.members("name", name);
    render_roles(w, row->roles);
    w.members("expires_ms", row->expires_ms).end_object();
  }
  w.end_array();
}

}  // namespace

Result<void> member_list(Request& request, const MemberListParams&) {
  Backend& backend = request.backend;
  with_all_members(backend,
                   [&backend, me = backend.identity, later = request.later(AnswerSize::large)](
                       engine::Engine&, const AllMembers& all) {
                     later.respond([&](json::Writer& w) {
                       render_machines(w, all, MachineNames(backend), me);
                       render_open_invitations(w, all);
                     });
                   });
  return {};
}

}  // namespace ptwop::rpc
