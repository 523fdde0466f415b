//! Two kinds of inline SVG charts: lines over time, and bars.
//!
//! The benchmark suite compiles this file too, so it uses only the standard library.

/// The rules that a page with charts needs.
pub const STYLE: &str = "svg text{font:13px sans-serif;fill:#3b4654}svg .title{font-weight:bold}\
    svg .end{text-anchor:end}svg .middle{text-anchor:middle}svg .grid{stroke:#e3e7ec}\
    svg rect{fill:#2b6cb0}svg .line{fill:none;stroke-width:2;stroke-linejoin:round}\
    svg .main{stroke:#2b6cb0}svg .second{stroke:#3aa58b}svg .faint{stroke:#b3bcc7}\
    svg .dashed{stroke:#c2570c;stroke-dasharray:6 5}";

const WIDTH: f64 = 640.0;
const LINE_HEIGHT: f64 = 260.0;
/// Space for the labels of the axes.
const LEFT: f64 = 70.0;
const RIGHT: f64 = 30.0;
const BOTTOM: f64 = 50.0;
const TOP: f64 = 32.0;
/// Width of an entry of the legend.
const LEGEND: f64 = 130.0;
const BAR_HEIGHT: f64 = 20.0;
/// Space for the names of bars, and for their values.
const NAMES: f64 = 230.0;
const VALUES: f64 = 130.0;
/// Most steps of an axis.
const STEPS_MAX: u32 = 6;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scale {
    Linear,
    Logarithmic,
}

/// One line of a chart.
pub struct Series {
    pub name: &'static str,
    /// Its look in [`STYLE`]: `main`, `second`, `faint` or `dashed`.
    pub class: &'static str,
    /// Seconds and value.
    pub points: Vec<(f64, f64)>,
}

/// Lines over time. Empty if no value is above zero.
pub fn lines(title: &str, series: &[Series]) -> String {
    let series = series.iter().filter(|one| one.points.len() >= 2);
    let points = series.clone().flat_map(|one| &one.points);
    let (last, most) = points.fold((0.0, 0.0), |(last, most), (x, y)| (x.max(last), y.max(most)));
    if last <= 0.0 || most <= 0.0 {
        return String::new();
    }
    let top = (most / step(most)).ceil() * step(most);
    let (right, bottom) = (WIDTH - RIGHT, LINE_HEIGHT - BOTTOM);
    let x = |seconds: f64| LEFT + (right - LEFT) * seconds / last;
    let y = |value: f64| bottom - (bottom - TOP) * value / top;
    let mut svg = open(LINE_HEIGHT, title);
    for (value, label) in ticks(step(most), top) {
        let y = y(value);
        svg.push_str(&format!(
            "<path d=\"M{LEFT} {y:.1}H{right}\" class=\"grid\"/>\
             <text x=\"{LEFT}\" y=\"{y:.1}\" dx=\"-6\" dy=\"4\" class=\"end\">{label}</text>"
        ));
    }
    for (seconds, label) in ticks(step(last), last) {
        svg.push_str(&format!(
            "<text x=\"{:.1}\" y=\"{bottom}\" dy=\"18\" class=\"middle\">{label} s</text>",
            x(seconds)
        ));
    }
    for (index, Series { name, class, points }) in series.enumerate() {
        let points = points.iter().map(|(at, value)| format!("{:.1},{:.1}", x(*at), y(*value)));
        let (left, middle) = (LEFT + LEGEND * count(index), LINE_HEIGHT - 10.0);
        svg.push_str(&format!(
            "<polyline points=\"{}\" class=\"line {class}\"/>\
             <path d=\"M{left} {middle}h18\" class=\"line {class}\"/>\
             <text x=\"{left}\" y=\"{middle}\" dx=\"24\" dy=\"4\">{}</text>",
            points.collect::<Vec<_>>().join(" "),
            escape(name)
        ));
    }
    svg + "</svg>"
}

/// The step of an axis up to `most`: 1, 2 or 5 times a power of ten.
fn step(most: f64) -> f64 {
    let least = most / f64::from(STEPS_MAX);
    let power = 10_f64.powf(least.log10().floor());
    power * [1.0, 2.0, 5.0].into_iter().find(|factor| factor * power >= least).unwrap_or(10.0)
}

/// The values and labels of an axis.
fn ticks(step: f64, end: f64) -> impl Iterator<Item = (f64, String)> {
    let values = (0..=STEPS_MAX).map(move |index| f64::from(index) * step);
    values.filter(move |value| *value <= end).map(|value| {
        let (size, unit) = if value >= 1e6 { (value / 1e6, "M") } else { (value, "") };
        let text = short(size);
        let digits = if text.contains('.') { text.trim_end_matches('0') } else { &text };
        (value, format!("{}{unit}", digits.trim_end_matches('.')))
    })
}

/// Bars for named values. Empty if no value is above zero.
pub fn bars(title: &str, unit: &str, scale: Scale, bars: &[(String, f64)]) -> String {
    let positive = bars.iter().map(|(_, value)| *value).filter(|value| *value > 0.0);
    let most = positive.clone().fold(0.0, f64::max);
    let least = positive.fold(f64::INFINITY, f64::min);
    if most <= 0.0 {
        return String::new();
    }
    let wide = WIDTH - NAMES - VALUES;
    let length = |value: f64| match scale {
        _ if value <= 0.0 => 0.0,
        Scale::Linear => wide * value / most,
        // Even the shortest bar must be visible.
        Scale::Logarithmic => wide * (1.0 + (value / least).ln()) / (1.0 + (most / least).ln()),
    };
    let height = TOP + BAR_HEIGHT * count(bars.len()) + 6.0;
    let mut svg = open(height, title);
    for (index, (name, value)) in bars.iter().enumerate() {
        let (y, length) = (TOP + BAR_HEIGHT * count(index), length(*value));
        svg.push_str(&format!(
            "<text x=\"{:.0}\" y=\"{:.0}\" class=\"end\">{}</text>\
             <rect x=\"{NAMES}\" y=\"{:.0}\" width=\"{length:.1}\" height=\"{:.0}\"/>\
             <text x=\"{:.1}\" y=\"{:.0}\">{} {}</text>",
            NAMES - 6.0,
            y + 14.0,
            escape(name),
            y + 3.0,
            BAR_HEIGHT - 6.0,
            NAMES + length + 5.0,
            y + 14.0,
            short(*value),
            escape(unit)
        ));
    }
    svg + "</svg>"
}

/// A number with three significant digits, or with separated thousands.
pub fn short(value: f64) -> String {
    if !value.is_finite() {
        return if value > 0.0 { "∞".to_owned() } else { "-".to_owned() };
    }
    match value.abs() {
        size if size >= 1_000.0 => with_commas(&format!("{value:.0}")),
        size if size >= 100.0 => format!("{value:.0}"),
        size if size >= 10.0 => format!("{value:.1}"),
        size if size >= 0.1 || size == 0.0 => format!("{value:.2}"),
        _ => format!("{value:.4}"),
    }
}

pub fn with_commas(digits: &str) -> String {
    let mut text = String::new();
    for (index, digit) in digits.chars().enumerate() {
        let left = digits.len() - index;
        if index > 0 && left.is_multiple_of(3) && !text.ends_with('-') {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// Escapes text for HTML.
pub fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

fn open(height: f64, title: &str) -> String {
    let title = escape(title);
    format!(
        "<svg viewBox=\"0 0 {WIDTH} {height}\" width=\"{WIDTH}\" height=\"{height}\" role=\"img\">\
         <title>{title}</title><text x=\"0\" y=\"14\" class=\"title\">{title}</text>"
    )
}

#[expect(clippy::cast_precision_loss, reason = "pictures have few points")]
fn count(number: usize) -> f64 {
    number as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(values: &[f64]) -> String {
        let points = (0..).map(f64::from).zip(values.iter().copied()).collect();
        lines("t", &[Series { name: "n", class: "main", points }])
    }

    #[test]
    fn an_axis_has_round_labels() {
        let labels = |most| ticks(step(most), most).map(|(_, label)| label).collect::<Vec<_>>();
        assert_eq!(labels(146_031.0), ["0", "50,000", "100,000"]);
        assert_eq!(labels(1.6e6), ["0", "500,000", "1M", "1.5M"]);
        assert_eq!(labels(1.3), ["0", "0.5", "1"]);
    }

    #[test]
    fn the_longest_bar_is_that_of_the_largest_value() {
        let values = [("a".to_owned(), 1.0), ("b<c".to_owned(), 4.0)];
        let svg = bars("t", "ms", Scale::Linear, &values);
        let wide = WIDTH - NAMES - VALUES;
        assert!(svg.contains(&format!("width=\"{:.1}\"", wide / 4.0)), "{svg}");
        assert!(svg.contains(&format!("width=\"{wide:.1}\"")), "{svg}");
        assert!(svg.contains("b&lt;c") && !svg.contains("b<c"), "{svg}");
    }

    #[test]
    fn a_picture_of_nothing_is_nothing() {
        assert_eq!(line(&[0.0, 0.0]), "");
        assert_eq!(bars("t", "ms", Scale::Logarithmic, &[]), "");
    }

    #[test]
    fn a_line_has_a_point_for_each_period() {
        let svg = line(&[1.0, 2.0, 0.0]);
        let points = svg.split("points=\"").nth(1).unwrap().split('"').next().unwrap();
        assert_eq!(points.split(' ').count(), 3);
    }
}
