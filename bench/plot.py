# SPDX-License-Identifier: Apache-2.0
#
# Draws the main results as SVG: for each a bar of zraft, and one of its rival with the length 1. The background is
# opaque, so that the picture is readable on light and on dark pages.
import html

WIDTH, LEFT, RIGHT, BAR, GAP = 760, 120, 150, 18, 4
OURS, THEIRS = "#0969da", "#8c959f"
TITLE = "Longer is better. The line spans the lowest and the highest round"
STYLE = "text { font: 13px sans-serif; fill: #1f2328 } .title { font-weight: bold } .name { text-anchor: end }"


def bars(rows):
    """Each row has what was measured, the rival, and the median, the lowest and the highest ratio."""
    scale = (WIDTH - LEFT - RIGHT) / max([1, *(highest for *_, highest in rows)])
    parts, y = [f'<text class="title" x="20" y="28">{TITLE}</text>'], 40

    def bar(label, value, color):
        return [f'<text class="name" x="{LEFT - 8}" y="{y + 14}">{html.escape(label)}</text>',
                f'<rect x="{LEFT}" y="{y}" width="{value * scale:.0f}" height="{BAR}" rx="3" fill="{color}"/>']

    for what, rival, median, lowest, highest in rows:
        parts.append(f'<text x="20" y="{y + 18}">{html.escape(what)}</text>')
        y += 26
        parts += [*bar("zraft", median, OURS),
                  f'<path d="M{LEFT + lowest * scale:.0f} {y + BAR // 2}H{LEFT + highest * scale:.0f}" '
                  'stroke="#1f2328" stroke-width="2"/>',
                  f'<text class="title" x="{LEFT + highest * scale + 8:.0f}" y="{y + 14}">'
                  f'{median:.1f} times better</text>']
        y += BAR + GAP
        parts += [*bar(rival, 1, THEIRS), f'<text x="{LEFT + scale + 8:.0f}" y="{y + 14}">1</text>']
        y += BAR + GAP
    height = y + 15
    described = html.escape("; ".join(f"{what}: {median:.1f} times better than {rival}"
                                      for what, rival, median, *_ in rows))
    return (f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height}" width="{WIDTH}" '
            f'height="{height}" role="img" aria-label="{described}">\n  <style>{STYLE}</style>\n'
            f'  <rect width="{WIDTH}" height="{height}" rx="8" fill="#f6f8fa"/>\n  '
            + "\n  ".join(parts) + "\n</svg>\n")
