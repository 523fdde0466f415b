//! Reads the headers that say how long to wait: `Prefer` and `Retry-After`.

use std::time::{Duration, SystemTime};

use axum::http::{HeaderMap, HeaderName, header};

static PREFER: HeaderName = HeaderName::from_static("prefer");

/// The preference `wait` of RFC 7240. Only the first counts, and a wrong one is ignored.
#[must_use]
pub fn preferred_wait(request: &HeaderMap) -> Option<Duration> {
    match preference(request, b"wait")? {
        [b'"', quoted @ .., b'"'] => seconds(&unescaped(quoted)?),
        value => seconds(value),
    }
}

/// Whether a payment should be cancelled after a temporary refusal. The preference takes no value.
#[must_use]
pub fn prefers_final(request: &HeaderMap) -> bool {
    preference(request, b"final").is_some_and(<[u8]>::is_empty)
}

/// The value of the first preference with this name.
fn preference<'a>(request: &'a HeaderMap, name: &[u8]) -> Option<&'a [u8]> {
    let lines = request.get_all(&PREFER).into_iter();
    let mut preferences = lines.flat_map(|line| split_outside_quotes(line.as_bytes(), b','));
    preferences.find_map(|preference| {
        let without_parameters = split_outside_quotes(preference, b';').next()?;
        let mut parts = without_parameters.splitn(2, |byte| *byte == b'=').map(<[u8]>::trim_ascii);
        parts.next()?.eq_ignore_ascii_case(name).then(|| parts.next().unwrap_or_default())
    })
}

/// `Retry-After` of RFC 9110. A date counts from the reply's `Date`, because the clocks can differ.
#[must_use]
pub fn retry_after(reply: &HeaderMap, now: SystemTime) -> Option<Duration> {
    let date = |name: HeaderName| httpdate::parse_http_date(reply.get(name)?.to_str().ok()?).ok();
    seconds(reply.get(header::RETRY_AFTER)?.as_bytes().trim_ascii()).or_else(|| {
        date(header::RETRY_AFTER)?.duration_since(date(header::DATE).unwrap_or(now)).ok()
    })
}

fn split_outside_quotes(text: &[u8], separator: u8) -> impl Iterator<Item = &[u8]> {
    let (mut is_quoted, mut is_escaped) = (false, false);
    text.split(move |byte| {
        let was_escaped = std::mem::take(&mut is_escaped);
        is_escaped = is_quoted && !was_escaped && *byte == b'\\';
        is_quoted ^= !was_escaped && *byte == b'"';
        !is_quoted && *byte == separator
    })
}

fn unescaped(quoted: &[u8]) -> Option<Vec<u8>> {
    let (mut bytes, mut text) = (quoted.iter(), Vec::new());
    while let Some(byte) = bytes.next() {
        text.push(if *byte == b'\\' { *bytes.next()? } else { *byte });
    }
    Some(text)
}

/// A number that is too large counts as the largest.
fn seconds(text: &[u8]) -> Option<Duration> {
    let digits = str::from_utf8(text).ok()?;
    let is_number = !text.is_empty() && text.iter().all(u8::is_ascii_digit);
    is_number.then(|| Duration::from_secs(digits.parse().unwrap_or(u64::MAX)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers<'a>(lines: impl IntoIterator<Item = (&'static str, &'a str)>) -> HeaderMap {
        let line = |(name, value): (_, &str)| {
            (HeaderName::from_static(name), value.as_bytes().try_into().unwrap())
        };
        lines.into_iter().map(line).collect()
    }

    #[test]
    fn the_first_wait_counts_in_every_form_of_the_grammar() {
        for (lines, expected) in [
            ("wait=1", Some(1)),
            ("Wait=1", Some(1)),
            ("WAIT \t= 2", Some(2)),
            (r#"wait="3""#, Some(3)),
            (r#"wait="\3""#, Some(3)),
            ("wait=4 ; foo=bar;", Some(4)),
            (",respond-async,, wait=05 , wait=6", Some(5)),
            ("handling=lenient\nwait=7\nwait=8", Some(7)),
            (r#"note="é, wait=1, \", wait=2;\\", wait=9"#, Some(9)),
            ("wait=99999999999999999999999", Some(u64::MAX)),
            ("wait=soon, wait=1", None),
            ("wait, wait=1", None),
            ("respond-async; wait=1", None),
            ("await=1, waiting=1", None),
            ("wait=+1", None),
            ("wait=1.5", None),
            (r#"wait="1"#, None),
            (r#"wait="""#, None),
            ("", None),
        ] {
            let found = preferred_wait(&headers(lines.split('\n').map(|it| ("prefer", it))));
            assert_eq!(found, expected.map(Duration::from_secs), "{lines}");
        }
    }

    #[test]
    fn retry_after_is_seconds_or_a_date_in_one_of_three_forms() {
        let now = httpdate::parse_http_date("Sun, 01 Mar 2026 09:30:00 GMT").unwrap();
        for (value, date, expected) in [
            ("120", "", Some(120)),
            ("99999999999999999999999", "", Some(u64::MAX)),
            ("Sun, 01 Mar 2026 09:30:07 GMT", "", Some(7)),
            ("Sunday, 01-Mar-26 09:30:07 GMT", "", Some(7)),
            ("Sun Mar  1 09:30:07 2026", "", Some(7)),
            ("Sun, 01 Mar 2026 08:00:07 GMT", "Sun, 01 Mar 2026 08:00:00 GMT", Some(7)),
            ("Sun, 01 Mar 2026 09:29:59 GMT", "", None),
            ("-1", "", None),
            ("soon", "", None),
        ] {
            let found = retry_after(&headers([("retry-after", value), ("date", date)]), now);
            assert_eq!(found, expected.map(Duration::from_secs), "{value}");
        }
    }
}
