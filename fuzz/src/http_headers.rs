//! Headers that the gateway reads itself: `Prefer`, `Last-Event-ID`, and a receiver's `Retry-After`.
//! Also the cursors and ids of its addresses.

use std::fmt::{Debug, Display};
use std::str::FromStr;
use std::time::{Duration, SystemTime};

use tributary_gateway::fuzzing::{
    EventTypes, HeaderMap, HeaderName, HeaderValue, JournalCursor, ListCursor, StreamStart,
    WithdrawalId, preferred_wait, retry_after,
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
    let Ok(text) = value.to_str() else { return };
    round_trip::<StreamStart>(text);
    round_trip::<JournalCursor>(text);
    round_trip::<ListCursor>(text);
    round_trip::<EventTypes>(text);
    round_trip::<WithdrawalId>(text);
}

fn round_trip<T: FromStr + Display + Debug + PartialEq>(text: &str) {
    if let Ok(value) = text.parse::<T>() {
        assert_eq!(value.to_string().parse().ok(), Some(value));
    }
}

pub(crate) fn samples() -> Vec<Vec<u8>> {
    let texts = [
        r#"respond-async, note="a, \"b"; c=d, Wait = "10";e"#,
        "120",
        "payment.committed,hold.expired,withdrawal.*",
        "wd_tacc1qyqz5qqqq79w0exkl9uganyuas9rvaec_5f0c0123456789ab",
        "Sun, 01 Mar 2026 09:30:07 GMT",
        "Sunday, 01-Mar-26 09:30:07 GMT",
        "Sun Mar  1 09:30:07 2026",
        "1_1.7.0_2.9.3~1772357407000",
        "c17_5f0c0123456789ab",
        "c~1772357407000",
    ];
    texts.map(|text| text.as_bytes().to_vec()).into()
}
