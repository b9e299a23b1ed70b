// SPDX-License-Identifier: Apache-2.0
//
// See places.h.
#include "zraft/directories/places.h"

#include <array>
#include <optional>
#include <utility>

#include "zraft/directories/lease_file.h"
#include "zraft/directories/log_check.h"
#include "zraft/directories/member_files.h"
#include "zraft/snapshots/machine_files.h"
#include "zraft/snapshots/machine_mark.h"
#include "zraft/snapshots/peer_snapshots.h"
#include "zraft/storage/directory.h"
#include "zraft/storage/recovery.h"
#include "zraft/storage/segment.h"
#include "zraft/storage/synced_mark.h"
#include "zraft/storage/wal.h"

namespace zraft::directories {
namespace {

constexpr const char* root = "";

using Found = std::optional<storage::Identity>;

struct Identities {
  Found data;
  Found log;
  Found snapshots;
};

std::unexpected<Error> refuse(const std::string& what) {
  return fail(Code::corrupt, what + ". Nothing was changed. Mount the right disks, or correct data, log_dir and "
                                    "snapshot_dir in the settings. If a disk is lost for good, remove this node's "
                                    "members from their groups and start it with empty directories");
}

Result<Identities> read_identities(const Places& places, const std::string& owner) {
  Identities all;
  struct Place {
    const char* name;
    storage::Files& files;
    const char* directory;
    Found& found;
  };
  const std::array<Place, 3> three{Place{"data", places.data, root, all.data},
                                   Place{"log_dir", places.log, storage::log_directory, all.log},
                                   Place{"snapshot_dir", places.snapshots, root, all.snapshots}};
  for (const Place& place : three) {
    auto identity = storage::read_identity(place.files, place.directory);
    if (!identity) return fail(identity);
    place.found = std::move(*identity);
    if (!place.found) continue;
    if (Result<> good = storage::check_owner(*place.found, place.name, owner); !good) return fail(good);
  }
  return all;
}

// Older builds (commit ef23f4b) wrote an identity only for the log, and no catalogue before the first group. Returns
// true if these are such directories. An empty one that is not mounted never looks like that, because its log has the
// groups. The log is read here, so that a wrong log_dir is refused before anything is written.
Result<bool> is_older_layout(const Places& places, const Identities& found, bool has_catalogue,
                             const Catalogue& catalogue) {
  if (found.data || !found.log) return false;
  if (found.snapshots && (found.snapshots->id != found.log->id || !has_catalogue)) return false;
  const auto log = storage::inspect(places.log, storage::log_directory, *found.log);
  if (!log) return fail(log);
  if (!has_catalogue) return log->groups.empty();
  for (const CatalogueEntry& entry : catalogue) {
    if (Result<> present = check_presence(entry, log->groups); !present) return fail(present);
  }
  return true;
}

// A member's directory of snapshots is named after the random id of its log. So this finds the right disk even if it
// has no identity yet, because it was not mounted when the other directories got theirs.
Result<bool> has_snapshots_of(storage::Files& files, const Catalogue& catalogue) {
  for (const CatalogueEntry& entry : catalogue) {
    const auto is_there = files.exists(snapshots::snapshot_directory_of(entry.log));
    if (!is_there || *is_there) return is_there;
  }
  return false;
}

// The log and the snapshots must belong to the data directory. Their directories may be empty only while there are no
// groups.
Result<> check_place(const std::string& name, const Found& found, std::uint64_t id, const Catalogue& catalogue) {
  if (found && found->id != id) return refuse(name + " belongs to another data directory");
  if (!found && !catalogue.empty()) {
    return refuse(name + " has no file zraft.id, but data contains groups: the disk may not be mounted");
  }
  return {};
}

std::unexpected<Error> in_the_way(const char* place, const std::string& path) {
  return fail(Code::conflict, std::string(place) + " contains `" + path +
                                  "`, but zraft has not started there yet, and needs this name. Nothing was changed. "
                                  "Move it away, or choose another directory");
}

// For a first start: no file has the name of one of zraft's folders.
Result<> check_folder_names(const Places& places) {
  struct Folder {
    const char* place;
    storage::Files& files;
    const char* name;
  };
  for (const Folder& folder : {Folder{"data", places.data, snapshots::machines_directory},
                               Folder{"data", places.data, snapshots::journals_directory},
                               Folder{"log_dir", places.log, storage::log_directory},
                               Folder{"snapshot_dir", places.snapshots, snapshots::snapshots_directory}}) {
    const auto type = folder.files.type_of(folder.name);
    if (!type) return fail(type);
    if (type->is_taken() && type->kind != storage::FileType::Kind::directory) {
      return in_the_way(folder.place, folder.name);
    }
  }
  return {};
}

// The files of the data directory that zraft replaces without asking, and writes only after its identity.
bool is_replaced_later(std::string_view name) {
  if (name.ends_with(".tmp")) name.remove_suffix(4);
  const std::string_view stem = name.substr(0, name.find_last_not_of("0123456789") + 1);
  return name == "lease" || (stem == "catalogue-" && stem != name);
}

// For a first start: zraft will not overwrite a file of somebody else.
Result<> check_file_names(const Places& places) {
  const auto names = names_if_there(places.data, root);
  if (!names) return fail(names);
  for (const std::string& name : *names) {
    if (name == "lease" && read_lease_file(places.data)) continue;
    if (is_replaced_later(name)) return in_the_way("data", name);
    if (name != std::string(catalogue_path) + ".tmp") continue;
    // A first start that has crashed may have left a part of an empty catalogue.
    const auto left = storage::read_file(places.data, name, encode(Catalogue()).size());
    if (!left) return left.error().code == Code::too_large ? in_the_way("data", name) : fail(left);
  }
  const auto of_log = names_if_there(places.log, storage::log_directory);
  if (!of_log) return fail(of_log);
  for (const std::string& name : *of_log) {
    if (name == storage::synced_mark_name || storage::parse_spare_name(name)) {
      return in_the_way("log_dir", storage::join(storage::log_directory, name));
    }
  }
  return {};
}

Result<> check_new(const Places& places, const Identities& found, const Catalogue& catalogue) {
  const auto has_log = storage::Wal::is_there(places.log, storage::log_directory);
  if (!has_log) return fail(has_log);
  if (*has_log) return refuse("data is empty, but log_dir has a log: data is not mounted, or log_dir is wrong");
  if (found.snapshots) return refuse("data is empty, but snapshot_dir is in use: data is not mounted");
  if (!catalogue.empty()) return refuse("data contains groups, but its file zraft.id is missing");
  return check_file_names(places);
}

// In this order, the next start accepts what a crash leaves. The data directory says whether the others must have an
// identity, so it comes first if it has no groups, and last if it has some.
Result<> write_missing(const Places& places, const Identities& found, const storage::Identity& identity,
                       bool has_groups) {
  const auto write = [&](storage::Files& files, const Found& known) {
    return known ? Result<>() : storage::write_identity(files, root, identity);
  };
  if (has_groups) {
    if (Result<> written = write(places.snapshots, found.snapshots); !written) return written;
    return write(places.data, found.data);
  }
  if (Result<> written = write(places.data, found.data); !written) return written;
  return write(places.snapshots, found.snapshots);
}

struct Checked {
  Identities found;
  Claimed claimed;
  bool has_catalogue = false;
  bool is_older = false;
};

Result<Checked> read_and_check(const Places& places, const std::string& owner, std::uint64_t new_id) {
  const auto has_catalogue = places.data.exists(catalogue_path);
  if (!has_catalogue) return fail(has_catalogue);
  if (Result<> free = *has_catalogue ? Result<>() : check_folder_names(places); !free) return fail(free);
  const auto found = read_identities(places, owner);
  if (!found) return fail(found);
  auto catalogue = read_catalogue(places.data);
  if (!catalogue) return fail(catalogue);

  const auto is_older = is_older_layout(places, *found, *has_catalogue, *catalogue);
  if (!is_older) return fail(is_older);

  const std::uint64_t id = found->data ? found->data->id : *is_older ? found->log->id : new_id;
  if (found->data) {
    if (!*has_catalogue) return refuse("the file `catalogue`, which lists the groups, is missing in data");
    if (Result<> good = check_place("log_dir", found->log, id, *catalogue); !good) return fail(good);
    const auto is_right = found->snapshots ? false : has_snapshots_of(places.snapshots, *catalogue);
    if (!is_right) return fail(is_right);
    Result<> good = *is_right ? Result<>() : check_place("snapshot_dir", found->snapshots, id, *catalogue);
    if (!good) return fail(good);
  } else if (!*is_older) {
    if (Result<> good = check_new(places, *found, *catalogue); !good) return fail(good);
  }
  return Checked{.found = *found,
                 .claimed = {.id = id, .catalogue = std::move(*catalogue)},
                 .has_catalogue = *has_catalogue,
                 .is_older = *is_older};
}

}  // namespace

Result<> check_claim(const Places& places, const std::string& owner) {
  const Result<Checked> checked = read_and_check(places, owner, 0);
  return checked ? Result<>() : fail(checked);
}

Result<Claimed> claim(const Places& places, const std::string& owner, std::uint64_t new_id) {
  Result<Checked> checked = read_and_check(places, owner, new_id);
  if (!checked) return fail(checked);
  if (!checked->has_catalogue) {
    if (Result<> written = write_catalogue(places.data, {}); !written) return fail(written);
  }
  const Result<> written = write_missing(places, checked->found, {checked->claimed.id, owner}, checked->is_older);
  if (!written) return fail(written);
  // The previous process may have been killed after it had renamed a catalogue, and before it had synced that. Members
  // of such a catalogue would acknowledge writes that a power failure takes away.
  if (Result<> synced = places.data.sync_directory("."); !synced) return fail(synced);
  return std::move(checked->claimed);
}

}  // namespace zraft::directories
