//! Headers that the gateway reads itself: `Prefer`, `Last-Event-ID`, and a receiver's `Retry-After`.

use std::time::{Duration, SystemTime};

use tributary_gateway::fuzzing::{
    HeaderMap, HeaderName, HeaderValue, JournalCursor, StreamStart, preferred_wait, retry_after,
};

pub(crate) fn check(bytes: &[u8]) {
    let Ok(value) = HeaderValue::from_bytes(bytes) else { return };
    let named = |name| (HeaderName::from_static(name), value.clone());
    let mut headers = HeaderMap::from_iter(["prefer", "retry-after", "date"].map(named));
    if !bytes.trim_ascii().iter().all(u8::is_ascii_digit) {
        let pause = retry_after(&headers, SystemTime::UNIX_EPOCH);
        assert!(pause.is_none_or(|it| it == Duration::ZERO), "a date is no later than itself");
    }
    if let Some(first) = preferred_wait(&headers) {
        headers.append("prefer", HeaderValue::from_static("wait=77"));
        assert_eq!(preferred_wait(&headers), Some(first), "only the first preference counts");
    }
    if let Some(start) = value.to_str().ok().and_then(|it| it.parse::<StreamStart>().ok()) {
        assert_eq!(start.to_string().parse(), Ok(start));
    }
    if let Some(cursor) = value.to_str().ok().and_then(|it| it.parse::<JournalCursor>().ok()) {
        assert_eq!(cursor.to_string().parse(), Ok(cursor));
    }
}

pub(crate) fn samples() -> Vec<Vec<u8>> {
    let texts = [
        r#"respond-async, note="a, \"b"; c=d, Wait = "10";e"#,
        "120",
        "Sun, 01 Mar 2026 09:30:07 GMT",
        "Sunday, 01-Mar-26 09:30:07 GMT",
        "Sun Mar  1 09:30:07 2026",
        "1_1.7.0_2.9.3~1772357407000",
        "c17_5f0c0123456789ab",
        "c~1772357407000",
    ];
    texts.map(|text| text.as_bytes().to_vec()).into()
}
