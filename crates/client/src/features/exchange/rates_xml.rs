//! Reads the days of the ECB's `eurofxref-daily.xml` and its histories, as text.

use std::io::Read;

use tributary_csv::LineError;
use tributary_csv::xml::{self, Step};

const OTHER: &str = "this is XML, but not the ECB's reference rates";
const DAY: &str = "/Envelope/Cube/Cube";

#[derive(Default)]
pub(super) struct XmlDay {
    pub line: u32,
    pub date: String,
    /// Each with its currency first.
    pub rates: Vec<(String, String)>,
}

/// Reads the whole file, so that a truncated one gives no day.
pub(super) fn days(source: impl Read) -> Result<Vec<XmlDay>, LineError> {
    let (mut days, mut day, mut has_root) = (Vec::new(), XmlDay::default(), false);
    xml::walk::<LineError>(source, &mut |step| {
        match step {
            Step::Start { path, line, tag } => {
                let value = |name: &str| -> Result<String, LineError> {
                    let value = xml::attribute(tag, line, name)?.map(|it| it.trim().to_owned());
                    value.ok_or_else(|| LineError::at(line, format!("this Cube has no `{name}`")))
                };
                match path {
                    "/Envelope" if !has_root => has_root = true,
                    "/Envelope/Cube" => {}
                    DAY => day = XmlDay { line, date: value("time")?, rates: Vec::new() },
                    "/Envelope/Cube/Cube/Cube" => {
                        day.rates.push((value("currency")?, value("rate")?))
                    }
                    _ if path.starts_with("/Envelope/") && !path.contains("/Cube") => {}
                    _ => return Err(LineError::at(line, OTHER)),
                }
            }
            Step::End { path: DAY, .. } => {
                if day.rates.is_empty() {
                    return Err(LineError::at(day.line, "this day has no rates"));
                } else if day.rates.iter().any(|it| it.1.contains(',')) {
                    return Err(LineError::at(day.line, "a rate of this day has a comma"));
                }
                days.push(std::mem::take(&mut day));
            }
            Step::End { .. } => {}
        }
        Ok(())
    })?;
    if has_root { Ok(days) } else { Err(LineError::at(1, OTHER)) }
}
