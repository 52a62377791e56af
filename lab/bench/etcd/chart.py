#!/usr/bin/env python3
"""usage: chart.py DOCS

Reads DOCS/images/etcd.json, which `./dev bench chart` has written. Draws the chart of README.md as etcd-light.svg and
etcd-dark.svg in the same folder, and replaces the tables between the markers in DOCS/server/performance.md.
"""

import json
import sys
from pathlib import Path

ROWS = (  # benchmark, field of the result, unit, title
    ("put-light", "p50_ms", "ms", "Write at light load: median latency"),
    ("put-light", "cpu_us_per_op", "µs", "Write at light load: CPU time"),
    ("put-10x10", "p50_ms", "ms", "Write at full load: median latency"),
    ("put-10x10", "cpu_us_per_op", "µs", "Write at full load: CPU time"),
    ("put-1x300-alone", "p50_ms", "ms", "Busy client alone: median latency"),
    ("put-1x300", "p50_ms", "ms", "The same beside idle clients"),
    ("keys-1m-anonymous", "value", "MiB", "Anonymous memory, a million keys"),
    ("failover", "value", "ms", "Outage when the leader crashes"),
)
LOADS = {
    "put-light": "**Put**, 300 per second (light load)",
    "put-1x1": "Put, 1 at a time",
    "put-10x10": "Put, 100 at a time from 10 clients (full load)",
    "put-1x300": "Put, 300 at a time from one busy client",
    "put-1x300-alone": "The same without idle clients",
    "read-1x1": "**Linearizable read**, 1 at a time",
    "read-10x10": "Linearizable read, 100 at a time",
    "watch-1000": "**Watch**: events to 1,000 watches",
    "list-100k": "**List**: pages of 500 keys",
}
VALUES = {
    "failover": "time without writes after kill -9 of the leader",
    "failover-stopped": "time without writes after the leader was paused",
    "keys-1m-anonymous": "anonymous memory of a member with a million keys",
    "keys-1m-resident": "its peak resident memory, including mapped files",
    "keys-1m-disk": "its disk space",
    "keys-1m-restart": "its restart after kill -9",
}
BEGIN, END = "<!-- ./dev bench chart writes these tables. -->\n", "<!-- The tables end here. -->\n"
COLORS = {"light": ("#1f2328", "#0969da", "#afb8c1"), "dark": ("#e6edf3", "#4493f8", "#6e7681")}  # text, Quorate, etcd
LEFT, WIDTH, HEIGHT = 270, 370, 50


def rounded(value):
    """Formats a number with at most three significant digits."""
    return f"{float(f'{value:.3g}'):,.0f}" if value >= 10 else f"{value:.2g}"


def tables(results):
    def pair(benchmark, field, unit=""):
        return " | ".join(rounded(results[benchmark][prefix + field]) + unit for prefix in ("", "etcd_"))

    lines = ["| | operations/s | etcd | median latency | etcd | p99 | etcd | CPU | etcd | ratio |", "|---" * 10 + "|"]
    for name, title in LOADS.items():
        ratio = results[name]["cpu_us_per_op"] / results[name]["etcd_cpu_us_per_op"]
        lines.append(f"| {title} | {pair(name, 'rate')} | {pair(name, 'p50_ms', ' ms')} | {pair(name, 'p99_ms', ' ms')} | "
                     f"{pair(name, 'cpu_us_per_op', ' us')} | {ratio:.2f} |")
    lines += ["", f"| | Quorate | etcd {results['version']['etcd_value']} |", "|---|---|---|"]
    lines += [f"| {title} | {pair(name, 'value', ' ' + results[name]['unit'])} |" for name, title in VALUES.items()]
    return "\n".join(lines)


def draw(results, text_color, *bar_colors):
    """Returns the chart. In each row, the longer bar is as wide as the chart, and a shorter bar is better."""
    names = "Quorate", "etcd " + results["version"]["etcd_value"]
    elements = []
    for row, (benchmark, field, unit, title) in enumerate(ROWS):
        values = results[benchmark][field], results[benchmark]["etcd_" + field]
        top = row * HEIGHT + 10
        elements.append(f'<text x="0" y="{top + 22}">{title}</text>')
        for name, value, color, y in zip(names, values, bar_colors, (top, top + 18)):
            width = value / max(values) * WIDTH
            number = rounded(value)
            elements.append(f'<rect x="{LEFT}" y="{y}" width="{width:.0f}" height="15" rx="2" fill="{color}"/>')
            elements.append(f'<text x="{LEFT + width + 7:.0f}" y="{y + 12}" font-size="12">{name}: {number} {unit}</text>')
    return (f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 800 {len(ROWS) * HEIGHT + 10}" '
            f'font-family="system-ui, sans-serif" font-size="14" fill="{text_color}">\n' + "\n".join(elements) + "\n</svg>\n")


def main():
    folder, page = Path(sys.argv[1], "images"), Path(sys.argv[1], "server/performance.md")
    results = {result["work"]: result for result in map(json.loads, (folder / "etcd.json").read_text().splitlines())}
    for theme, colors in COLORS.items():
        (folder / f"etcd-{theme}.svg").write_text(draw(results, *colors))
    text = page.read_text()
    page.write_text(f"{text[:text.index(BEGIN)]}{BEGIN}\n{tables(results)}\n\n{text[text.index(END):]}")


if __name__ == "__main__":
    main()
