//! Bars over time, as SVG that stretches to any width.

use maud::{Markup, html};

pub struct Bar {
    /// `None` where nothing was measured.
    pub value: Option<f64>,
    /// Shown on hover.
    pub title: Option<String>,
}

/// `name` describes the picture to those who do not see it.
pub fn bars(name: &str, bars: &[Bar]) -> Markup {
    bars_up_to(name, bars, 0.0, 0.0)
}

/// The scale reaches at least `top`. A bar with a title is marked if it is below `low`.
pub fn bars_up_to(name: &str, bars: &[Bar], top: f64, low: f64) -> Markup {
    let highest =
        bars.iter().filter_map(|bar| bar.value).fold(top.max(f64::MIN_POSITIVE), f64::max);
    // A value above zero is always visible.
    let height =
        |bar: &Bar| bar.value.filter(|it| *it > 0.0).map(|it| (it / highest * 100.0).max(2.0));
    let drawn =
        bars.iter().enumerate().filter_map(|(at, bar)| Some((at * 10 + 1, height(bar)?, bar)));
    let outline = |left: usize, height: f64| format!("M{left} 100v-{height:.0}h8V100");
    let untitled = drawn.clone().filter(|it| it.2.title.is_none());
    html! { svg.bars role="img" aria-label=(name) viewBox={ "0 0 " (bars.len() * 10) " 100" } preserveAspectRatio="none" {
        path d=(untitled.map(|it| outline(it.0, it.1)).collect::<String>()) {}
        @for (left, height, bar) in drawn {
            @if let Some(title) = &bar.title {
                path class=[(bar.value < Some(low)).then_some("low")] d=(outline(left, height)) { title { (title) } }
            }
        }
    } }
}

/// The same in one line of a terminal.
pub fn line(values: &[Option<f64>]) -> String {
    let highest = values.iter().flatten().copied().fold(f64::MIN_POSITIVE, f64::max);
    let block = |value: f64| {
        let mut levels = (1..).zip("▁▂▃▄▅▆▇".chars());
        levels
            .find(|(level, _)| value / highest * 8.0 <= f64::from(*level))
            .map_or('█', |it| it.1)
    };
    values.iter().map(|value| value.map_or(' ', block)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn heights_are_shares_of_the_highest_value() {
        let values = [Some(0.0), None, Some(0.001), Some(4.0), Some(8.0)];
        assert_eq!(line(&values), "▁ ▁▄█");
        let svg = bars("Test", &values.map(|value| Bar { value, title: None })).0;
        assert!(
            svg.contains(r#"d="M21 100v-2h8V100M31 100v-50h8V100M41 100v-100h8V100""#),
            "{svg}"
        );
    }
}
