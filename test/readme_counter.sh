# SPDX-License-Identifier: Apache-2.0
#
# Functions that take the counter from README.md and run it, for the tests of each way to build it. They need
# bash, and the variable source_dir.

# block_of PAGE LANGUAGE: the code of the page in this language
block_of() { sed -n "/^\`\`\`$2\$/,/^\`\`\`\$/{//!p}" "$source_dir/$1"; }

# line_of_readme WORDS: the command that begins with these words, without its comment
line_of_readme() { sed -n "s/^    \($1[^#]*\).*/\1/p" "$source_dir/README.md" | grep .; }

# write_counter DIRECTORY: the program, with three free ports, and its CMakeLists.txt
write_counter() {
  local ports=
  until [[ $ports ]]; do
    ports=$((1100 + RANDOM % 400))
    ! grep -qE ":($(printf '%04X|%04X|%04X' "$ports"{1,2,3})) " /proc/net/tcp || ports=
  done
  mkdir -p "$1"
  block_of README.md cpp | sed "s/:710/:$ports/g" >"$1/counter.cc"
  printf 'cmake_minimum_required(VERSION 4.4)\nproject(counter)\n' >"$1/CMakeLists.txt"
  block_of README.md cmake >>"$1/CMakeLists.txt"
}

# run_counter DIRECTORY: starts the three processes twice, and kills them when they have printed their counts
run_counter() (
  cd "$1"
  start=$(line_of_readme 'for n in')
  mkfifo counts
  exec 3<>counts
  for expected in '1 2 3' '4 5 6'; do
    eval "$start" >&3
    found=$(timeout 90 head -n 3 <&3 | sort | xargs) || true
    # shellcheck disable=SC2046  # several words
    { kill -KILL $(jobs -p) || true; wait; } 2>/dev/null
    [[ $found == "$expected" ]] || { echo "the counter of README.md printed '$found', not '$expected'" >&2 && exit 1; }
  done
)

# run_installed_counter DIRECTORY CMAKE_ARGUMENT...: builds and runs the counter with an installed zraft
run_installed_counter() {
  rm -rf "$1"
  write_counter "$1"
  sed -i 's/^add_subdirectory.*/find_package(zraft REQUIRED)/' "$1/CMakeLists.txt"
  cmake -S "$1" -B "$1/build" -DCMAKE_BUILD_TYPE=Release "${@:2}"
  cmake --build "$1/build"
  run_counter "$1"
}

# python_counter PORT: the counter of docs/python.md as a group of one, which ends when it has printed its count
python_counter() {
  sed -n '/^```python/,/^```$/ { /^```$/q; /^```/d; s/replica.wait()/pass/; s/\["1@.*\]/["1@127.0.0.1:PORT"]/; p }' \
    "$source_dir/docs/python.md" | sed "s/:PORT/:$1/"
}
