#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
#
# Builds the manual as a site, with Sphinx. The navigation follows docs/README.md. Each source file to which a page
# links becomes a page too, so that the site works without the repository. A link that leads nowhere is an error.
#
#   tools/manual_site.py OUTPUT_DIRECTORY        (the site is in its folder html)
import os
import pathlib
import re
import shutil
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[1]
LINK = re.compile(r"\]\(([^)\s:#]+)(#[^)\s]*)?\)")
LANGUAGES = {".h": "cpp", ".cc": "cpp", ".c": "c", ".py": "python", ".toml": "toml", ".yml": "yaml", ".cmake": "cmake"}
SETTINGS = """
project = html_title = "zraft"
extensions = ["myst_parser"]
html_theme = "furo"
html_show_copyright = html_show_sourcelink = html_copy_source = smartquotes = False
highlight_language = "none"
myst_heading_anchors = 3
suppress_warnings = ["misc.highlighting_failure"]
"""


def navigation() -> str:
    text = ""
    for section in (ROOT / "docs/README.md").read_text().split("\n## ")[1:]:
        title = section.partition("\n")[0]
        text += f"\n```{{toctree}}\n:hidden:\n:caption: {title}\n\n"
        for name, page in re.findall(r"(?m)^- \[(.*?)\]\((.*?)\.md\)", section):
            text += f"{name} <{os.path.normpath(f'docs/{page}')}>\n"
        text += "Public headers <headers>\n```\n" if title == "Reference" else "```\n"
    return text


class Sources:
    """The input of Sphinx: the pages that can be reached from the README."""

    def __init__(self, place: pathlib.Path) -> None:
        self.place = place
        self.seen: set[pathlib.Path] = set()
        self.listed = navigation()

    def write(self, name: str, text: str) -> None:
        (self.place / name).parent.mkdir(parents=True, exist_ok=True)
        (self.place / name).write_text(text)

    def add(self, path: pathlib.Path) -> str:
        """Adds this file of the repository, and returns its name among the sources."""
        name = path.relative_to(ROOT).as_posix()
        own = "index.md" if name == "README.md" else name if path.suffix in (".md", ".svg") else f"{name}.txt.md"
        if path in self.seen:
            return own
        self.seen.add(path)
        if path.suffix == ".svg":
            self.write(own, path.read_text())
        elif path.suffix == ".md":
            self.write(own, self.page(path, own))
        else:
            text = "".join(f"{one.name}\n" for one in sorted(path.iterdir())) if path.is_dir() else path.read_text()
            code = f"`````{LANGUAGES.get(path.suffix, 'none')}\n{text}`````\n"
            self.write(own, f"---\norphan: true\nnosearch: true\n---\n# `{name}`\n\n{code}")
        return own

    def page(self, path: pathlib.Path, own: str) -> str:
        def follow(link: re.Match[str]) -> str:
            target = self.add((path.parent / link[1]).resolve())
            return f"]({os.path.relpath(target, os.path.dirname(own) or '.')}{link[2] or ''})"

        text = re.sub(r"(?s)<!--.*?-->", "", path.read_text())
        text = LINK.sub(follow, re.sub(r"(?m)^```hex.*", "```none", text))
        if own == "index.md":
            return text + self.listed
        return text if f"<{own.removesuffix('.md')}>" in self.listed else f"---\norphan: true\n---\n{text}"


def main(output: pathlib.Path) -> int:
    shutil.rmtree(output / "sources", ignore_errors=True)
    sources = Sources(output / "sources")
    sources.add(ROOT / "README.md")
    sources.write("conf.py", SETTINGS)
    link = '<a href="api/html/annotated.html">The reference of all classes and functions</a>'
    sources.write("headers.md", f"# Public headers\n\n{link} is made of the comments in the installed headers.\n")
    sphinx = [sys.executable, "-m", "sphinx", "--quiet", "--fail-on-warning", "--fresh-env"]
    return subprocess.call([*sphinx, "--doctree-dir", output / "doctrees", output / "sources", output / "html"])


if __name__ == "__main__":
    sys.exit(main(pathlib.Path(sys.argv[1]).resolve()))
