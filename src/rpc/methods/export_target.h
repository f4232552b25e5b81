// Protects the file that an export would replace.
#pragma once
#include <filesystem>
#include <string>

#include "base/files.h"

namespace ptwop::rpc {

/// Succeeds if `path` is missing, empty or an earlier export, or any regular file with `overwrite`.
/// `is_export` reads the file from its start. Fails with `exists` or `invalid_params` otherwise.
/// An export can take long, so check again before it takes the file's place.
inline Result<void> check_export_target(const std::string& path, bool overwrite,
                                        bool (*is_export)(files::Input& file)) {
  std::error_code ignored;  // Creating the export reports a path that cannot be used.
  const auto status = std::filesystem::status(path, ignored);
  if (!std::filesystem::exists(status)) return {};
  if (!std::filesystem::is_regular_file(status))
    return fail(Code::invalid_params,
                "{} is not a regular file. Nothing was exported. Name a file to write.", path);
  if (overwrite) return {};
  if (auto file = files::Input::open(path); file && (file->size() == 0 || is_export(*file)))
    return {};
  return fail(Code::exists,
              "{} exists, and is not recognized as an export of this kind. Nothing was exported. "
              "Choose another file, or pass overwrite=true to replace it.",
              path);
}

}  // namespace ptwop::rpc
