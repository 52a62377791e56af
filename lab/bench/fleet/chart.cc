// Draws the two charts of a run: its course over time, and a summary of its steps.
#include <algorithm>
#include <array>
#include <cmath>

#include <fmt/format.h>

#include "lab/bench/fleet/report.h"

namespace quorate::bench {
namespace {

constexpr double kMargin = 60;  // on the left of each column
constexpr double kFirstPanelTop = 215;
constexpr double kPanelGap = 34;
constexpr std::string_view kOrange = "#d55e00";
constexpr std::string_view kBlue = "#0072b2";

// ---- The title and the figures of a step

constexpr std::array kFigures = {"Time (median of requests)", "CPU time of all members",
                                 "Anonymous memory"};

struct Bar {
  double value = 0;  // not finite: not measured
  std::string_view unit;
};

struct StepSummary {
  std::string title;
  std::array<Bar, kFigures.size()> bars;
};

StepSummary summarize(const StepResult& result) {
  const FleetStep& step = result.step;
  const Bar memory{in_mib(result.anonymous_bytes), "MiB"};
  const auto per_request = [&](const Percentiles& latencies, double count) {
    return std::array{Bar{latencies.milliseconds(0.5), "ms"}, Bar{result.cpu_us / count, "µs"},
                      memory};
  };
  const auto per_write = per_request(result.counts.latencies, result.writes);
  const std::array whole{Bar{result.took_s, "s"}, Bar{result.cpu_us / 1e6, "s"}, memory};
  switch (step.kind) {
    case StepKind::kSteady:
      return {fmt::format("Write, {} per second", step.rate), per_write};
    case StepKind::kSaturate:
      return {fmt::format("Write, {} at a time", step.number), per_write};
    case StepKind::kOverload:
      return {"Write during overload", per_write};
    case StepKind::kReads:
      return {
          fmt::format("Read, {} at a time", step.number),
          per_request(result.reads.latencies, static_cast<double>(result.reads.latencies.count()))};
    case StepKind::kPages:
      return {fmt::format("List in pages of {}", step.number), whole};
    case StepKind::kList:
      return {"List in one response", whole};
    case StepKind::kRestart:
      return {"Restart after a crash", whole};
    case StepKind::kKillLeader:
      return {"New leader after a crash", whole};
    default:
      return {step.name, whole};
  }
}

bool is_pause(const FleetStep& step) { return step.kind == StepKind::kSteady && step.rate == 0; }

// ---- The run over time. Each server has a column of panels, and all columns have equal scales.

using Interval = Timeline::Interval;

struct Curve {
  std::string_view label;
  std::string_view color;
  double (*value)(const Interval& interval, double seconds);  // NaN: not measured
};

struct Panel {
  std::string_view title;
  std::vector<Curve> curves;
  double height = 70;
  bool is_latency = false;      // has a logarithmic axis, and gaps where there were no requests
  std::vector<double> ticks{};  // the first and the last one are the ends of the axis

  // Returns the distance of a value from the top of the panel.
  [[nodiscard]] double y(double value) const {
    const double share =
        is_latency ? std::log(value / ticks.front()) / std::log(ticks.back() / ticks.front())
                   : value / ticks.back();
    return height * (1 - std::max(share, 0.0));
  }
};

double p50_of(const Interval& interval, double /*seconds*/) {
  return interval.latencies.milliseconds(0.5);
}
double p99_of(const Interval& interval, double /*seconds*/) {
  return interval.latencies.milliseconds(0.99);
}
double rate_of(const Interval& interval, double seconds) {
  return static_cast<double>(interval.writes) / seconds;
}
template <double Interval::* kBytes>
double mib_of(const Interval& interval, double /*seconds*/) {
  return interval.*kBytes > 0 ? in_mib(interval.*kBytes) : NAN;
}

// Returns the first of 1, 2, 3, 5, 10, 20 and so on that is at least `value`.
double round_up(double value) {
  for (double power = 1;; power *= 10) {
    for (const double factor : {1, 2, 3, 5}) {
      if (factor * power >= value) {
        return factor * power;
      }
    }
  }
}

std::vector<Panel> make_panels(const std::vector<ServerResult>& results) {
  std::vector<Panel> panels{
      {"Write latency in ms:", {{"p99", kOrange, p99_of}, {"median", kBlue, p50_of}}, 200, true},
      {"Writes per second", {{"", kBlue, rate_of}}},
      {"Anonymous memory of a member in MiB", {{"", kBlue, mib_of<&Interval::memory_bytes>}}},
      {"Disk space of a member in MiB", {{"", kBlue, mib_of<&Interval::disk_bytes>}}}};
  for (Panel& panel : panels) {
    double highest = 1;
    for (const ServerResult& result : results) {
      for (const Interval& interval : result.timeline.intervals) {
        highest = std::fmax(
            highest, panel.curves.front().value(interval, in_seconds(result.timeline.width)));
      }
    }
    if (panel.is_latency) {
      panel.ticks = {0.1};
      while (panel.ticks.back() < highest) {
        panel.ticks.push_back(panel.ticks.back() * 10);
      }
    } else {
      panel.ticks = {0, round_up(highest / 2), 2 * round_up(highest / 2)};
    }
  }
  return panels;
}

std::string escape_xml(std::string_view text) {
  std::string escaped;
  for (const char letter : text) {
    escaped +=
        letter == '<' || letter == '&' ? fmt::format("&#{};", int{letter}) : std::string{letter};
  }
  return escaped;
}

struct TimeAxis {
  double width = 0;
  double seconds = 1;

  [[nodiscard]] double x(double time) const { return width * time / seconds; }
};

std::string draw_panel(const Panel& panel, const Timeline& timeline, const TimeAxis& axis) {
  std::string svg;
  for (const double tick : panel.ticks) {
    svg += fmt::format(
        "<path d='M0 {0:.1f}h{1}' stroke='#ccc'/><text x='-6' y='{0:.1f}' dy='4' "
        "text-anchor='end'>{2:g}</text>\n",
        panel.y(tick), axis.width, tick);
  }
  std::string legend;
  const double width = in_seconds(timeline.width);
  for (const Curve& curve : panel.curves) {
    legend +=
        fmt::format(" <tspan fill='{}' font-weight='bold'>{}</tspan>", curve.color, curve.label);
    svg += fmt::format(
        "<path fill='none' stroke='{}' stroke-width='1.3' stroke-linejoin='round' "
        "stroke-linecap='round' d='",
        curve.color);
    bool is_connected = false;
    // The last interval is incomplete.
    for (std::size_t i = 0; i + 1 < timeline.intervals.size(); ++i) {
      if (const double value = curve.value(timeline.intervals[i], width); !std::isnan(value)) {
        // `h0` makes a single point visible.
        svg += fmt::format("{}{:.1f},{:.1f}h0", is_connected ? 'L' : 'M',
                           axis.x((static_cast<double>(i) + 0.5) * width), panel.y(value));
        is_connected = true;
      } else if (panel.is_latency) {
        is_connected = false;
      }
    }
    svg += "'/>\n";
  }
  return svg + fmt::format("<text y='-7'>{}{}</text>\n", panel.title, legend);
}

std::string draw_column(const ServerResult& result, const std::vector<Panel>& panels,
                        const TimeAxis& axis, double bottom) {
  constexpr double kStepsTop = kFirstPanelTop - 24;
  constexpr double kLabelDistance = 20;
  std::string svg = fmt::format("<text y='52' font-size='15' font-weight='bold'>{}</text>\n",
                                escape_xml(result.server));
  double label_x = -kLabelDistance;
  for (const StepResult& step : result.steps) {
    if (is_pause(step.step)) {
      continue;
    }
    label_x = std::max(label_x + kLabelDistance, axis.x(step.start_s + step.seconds / 2));
    svg += fmt::format("<path d='M{:.1f} {}L{:.1f} {}' stroke='#999'/>",
                       axis.x(step.start_s + step.seconds / 2), kStepsTop, label_x, kStepsTop - 14);
    svg += fmt::format("<rect x='{:.1f}' y='{}' width='{:.1f}' height='{}' fill='#eef1f5'/>",
                       axis.x(step.start_s), kStepsTop, axis.x(step.seconds), bottom - kStepsTop);
    svg += fmt::format("<text transform='translate({:.1f} {}) rotate(-50)'>{}{}</text>\n", label_x,
                       kStepsTop - 17, summarize(step).title, step.error.empty() ? "" : " failed");
  }
  double top = kFirstPanelTop;
  for (const Panel& panel : panels) {
    svg += fmt::format("<g transform='translate(0 {})'>\n{}</g>\n", top,
                       draw_panel(panel, result.timeline, axis));
    top += panel.height + kPanelGap;
  }
  const auto distance = static_cast<int>(round_up(axis.seconds / 8));
  for (int time = 0; time <= axis.seconds; time += distance) {
    svg += fmt::format("<text x='{:.1f}' y='{}' text-anchor='middle'>{} s</text>\n", axis.x(time),
                       bottom + 18, time);
  }
  return svg;
}

// ---- The summary. Each step has a row, in which each server has a bar for each figure.

constexpr double kBarDistance = 14;
constexpr double kLongestBar = 120;

double left_of(std::size_t figure) { return 290 + 200 * static_cast<double>(figure); }

std::string_view color_of(std::size_t server) {
  constexpr std::array<std::string_view, 4> kColors = {kBlue, "#888", kOrange, "#009e73"};
  return kColors[server % kColors.size()];
}

// Returns the conditions of a step, as a suffix for its title.
std::string conditions(const FleetStep& step) {
  std::string text = step.evictions_per_second > 0 ? ", cold" : "";
  text += step.large.of_64_kib > 0 ? ", 64 KiB" : "";
  text += step.large.of_1_mib > 0 ? ", 1 MiB" : "";
  return text;
}

std::string draw_bars(const std::vector<ServerResult>& results, std::size_t step) {
  std::string svg = fmt::format(
      "<path d='M{0} 0H{1}' stroke='#ddd'/><text x='{0}' y='23' font-size='14'>{2}</text>\n",
      kMargin, left_of(kFigures.size()),
      summarize(results.front().steps[step]).title + conditions(results.front().steps[step].step));
  for (std::size_t figure = 0; figure < kFigures.size(); ++figure) {
    double highest = 0;
    for (const ServerResult& result : results) {
      highest = std::fmax(highest, summarize(result.steps[step]).bars[figure].value);
    }
    for (std::size_t server = 0; server < results.size(); ++server) {
      const StepResult& result = results[server].steps[step];
      const Bar bar = summarize(result).bars[figure];
      const bool is_measured = result.error.empty() && std::isfinite(bar.value);
      const double length = is_measured && highest > 0 ? kLongestBar * bar.value / highest : 0;
      svg += fmt::format(
          "<rect x='{0}' y='{1}' width='{2:.0f}' height='12' fill='{3}'/>"
          "<text x='{0}' y='{1}' dx='{4:.0f}' dy='10'>{5}</text>\n",
          left_of(figure), 8 + kBarDistance * static_cast<double>(server), length, color_of(server),
          length + 5, is_measured ? fmt::format("{} {}", cell(bar.value), bar.unit) : "failed");
    }
  }
  return svg;
}

std::string draw_image(const std::string& title, double width, double height,
                       const std::string& content) {
  return fmt::format(
      "<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 {0} {1}' font-family='sans-serif' "
      "font-size='12' fill='#222'>\n"
      "<title>{2}</title><rect width='{0}' height='{1}' fill='white'/>\n"
      "<text x='{3}' y='24' font-size='15'>{2}</text>\n{4}</svg>\n",
      width, height, escape_xml(title), kMargin, content);
}

}  // namespace

std::string draw_chart(const std::string& title, const std::vector<ServerResult>& results) {
  const std::vector<Panel> panels = make_panels(results);
  TimeAxis axis{.width = results.size() == 1 ? 900.0 : 450.0};
  for (const ServerResult& result : results) {
    axis.seconds = std::max(
        axis.seconds, in_seconds(result.timeline.width * std::ssize(result.timeline.intervals)));
  }
  double bottom = kFirstPanelTop - kPanelGap;
  for (const Panel& panel : panels) {
    bottom += panel.height + kPanelGap;
  }
  std::string columns;
  double left = kMargin;
  for (const ServerResult& result : results) {
    columns += fmt::format("<g transform='translate({} 0)'>\n{}</g>\n", left,
                           draw_column(result, panels, axis, bottom));
    left += axis.width + kMargin;
  }
  return draw_image(title, left + kMargin, bottom + 32, columns);  // with space for the last label
}

std::string draw_summary(const std::string& title, const std::vector<ServerResult>& results) {
  std::string legend;
  std::size_t steps = SIZE_MAX;  // the number of steps that all servers have completed
  for (std::size_t server = 0; server < results.size(); ++server) {
    legend += fmt::format("<tspan fill='{}' font-weight='bold'>&#9632; {}</tspan> ",
                          color_of(server), escape_xml(results[server].server));
    steps = std::min(steps, results[server].steps.size());
  }
  std::string svg = fmt::format(
      "<text x='{}' y='46' font-size='14'>{}(shorter bars are better)</text>\n", kMargin, legend);
  for (std::size_t figure = 0; figure < kFigures.size(); ++figure) {
    svg += fmt::format("<text x='{}' y='74' font-weight='bold'>{}</text>\n", left_of(figure),
                       kFigures[figure]);
  }
  double top = 82;
  for (std::size_t step = 0; step < steps; ++step) {
    if (is_pause(results.front().steps[step].step)) {
      continue;
    }
    svg += fmt::format("<g transform='translate(0 {})'>\n{}</g>\n", top, draw_bars(results, step));
    top += kBarDistance * static_cast<double>(results.size() + 1);
  }
  return draw_image(title, left_of(kFigures.size()) + kMargin, top + 10, svg);
}

}  // namespace quorate::bench
