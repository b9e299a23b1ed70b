# SPDX-License-Identifier: Apache-2.0
#
# Doxygen reads the public headers through this filter, which turns plain comments into comments for Doxygen:
#
#   // --- title ---                      a heading for the functions after it; they are hidden if it is `internal:`
#   a field that its comment calls internal, or for tests, is hidden
#   // text directly above declarations   describes all of them, up to the next comment or empty line
#   declaration;  // text                 describes this declaration
#   the comment at the start of a file    also describes the first type that has no comment of its own
#   a comment that names a `field`        describes it, if it is that of the struct and the field has none
#
# Indented lines of a comment are code, or a list if they start with a dash. Compared and copied like any other value:
# operators of values are not shown.
function escaped(text) {
  gsub(/[<>\\]/, "\\\\&", text)
  return text
}
# Returns the collected lines as a comment for Doxygen.
function described(    i, text, is_code, was_empty, all) {
  was_empty = 1
  for (i = 1; i <= count; ++i) {
    text = substr(comment[i], 3)
    if (text !~ /^   / || text ~ /^   *- /) is_code = 0
    else if (was_empty) is_code = 1
    was_empty = text == ""
    all = all "///" (is_code ? "    " text : escaped(text)) "\n"
  }
  return all
}
function close_heading() {
  if (heading_indent != "") print heading_end
  heading_indent = ""
}
{
  line = $0
  sub(/^ +/, "", line)
  indent = length($0) - length(line)
}
line ~ /^\/\/ --- .* ---$/ {
  close_heading()
  heading_indent = indent
  heading_end = line ~ /internal:/ ? "///@endcond" : "///@}"
  if (line ~ /internal:/) print "///@cond"
  else print "///@name " toupper(substr(line, 8, 1)) substr(line, 9, length(line) - 12) "\n///@{\n"
  next
}
line ~ /^\/\// {
  comment[++count] = line
  next
}
line ~ /^#pragma once/ {
  comment[1] = comment[2] = "//"
  file_text = described()
  print "/// @file\n" file_text
  count = 0
  next
}
line ~ /= delete;|^friend .*operator|^}/ || line == "" {  # shows no comment, and none goes beyond it
  count = 0
  text = ""
  if (line ~ /^}/ && indent < heading_indent || line ~ /^}  \/\/ namespace/) close_heading()
  if (line ~ /^}/ && !is_skipping || line == "") print
  is_skipping = line ~ /^friend .*{$/  # a function of several lines
  next
}
is_skipping { next }
line ~ /; +\/\/ (internal|.*[Ff]or tests$)/ || line ~ /;$/ && count > 0 && comment[1] comment[count] ~ /^\/\/ Internal:|For tests\.$/ {
  count = 0
  next
}
{
  if (line ~ /^private:/) close_heading()
  is_type = line ~ /^(typedef )?(class|struct|enum) .*{/
  is_again = count == 0
  if (count > 0) {
    text = described()
    text_indent = indent
  } else if (is_type && !is_template) {
    text = file_text
    file_text = ""
    text_indent = indent
  }
  count = 0
  at = index($0, "  // ")
  if (is_template || is_again && line ~ /^~/) {
    # The comment is above the template, or is not about the destructor.
  } else if (is_type) {
    printf "%s", text
    type_text[indent + 2] = text
    text = ""
  } else if (at > 0 && line !~ /NOLINT/) {
    $0 = substr($0, 1, at) " ///< " escaped(substr($0, at + 5))
    text = ""
  } else if (text != "" && indent == text_indent) {
    printf "%s", text
  } else if (match(line, /[a-z_]+( = .*|{})?;$/)) {
    name = substr(line, RSTART)
    sub(/[^a-z_].*/, "", name)
    if (index(type_text[indent], "`" name "`")) $0 = $0 "  ///< &zwj;"
  }
  is_template = line ~ /^template /
  print
}
END { close_heading() }
