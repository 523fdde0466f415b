//! Takes secrets and personal data out of what enters a support bundle.

use serde_json::Value;

use crate::admin::status::machine::ENDED_WITH;

const HIDDEN: &str = "[hidden]";
/// Any text may follow: a line of a log, an observer's alarm, or a line that a parser quotes.
const QUOTATIONS: [&str; 3] = [ENDED_WITH, "alarm: ", " | "];
/// Parts of URLs, mail addresses, the identities of merchants, and keys in devices.
const PRIVATE_PARTS: [&str; 4] = ["://", "@", "merchant/", "pkcs11:"];
/// Account numbers, payment ids, keys and hashes are longer, and words are shorter.
const ID_LENGTH_MIN: usize = 20;
/// The settings whose texts stay.
const PUBLIC_SETTINGS: [&str; 7] =
    ["name", "role", "address", "http", "listen", "routers", "data_dir"];

/// Hides quotations, URLs and ids.
pub fn mask(text: &str) -> String {
    let mut text = text.to_owned();
    if let Some(first) = text.find('"') {
        // Up to the last one, because what is quoted may have quotes itself.
        let is_closed = text.matches('"').count().is_multiple_of(2);
        let end = text.rfind('"').filter(|_| is_closed).map_or(text.len(), |last| last + 1);
        text.replace_range(first..end, HIDDEN);
    }
    for start in QUOTATIONS {
        if let Some(at) = text.find(start) {
            text.replace_range(at + start.len().., HIDDEN);
        }
    }
    let words = text.split(' ').map(|word| if is_private(word) { HIDDEN } else { word });
    words.collect::<Vec<_>>().join(" ")
}

fn is_private(word: &str) -> bool {
    let has_run_of = |belongs: fn(char) -> bool| {
        word.split(|it: char| !belongs(it)).any(|run| run.len() >= ID_LENGTH_MIN)
    };
    PRIVATE_PARTS.iter().any(|part| word.contains(part))
        // A refused caller, who may be a person. The addresses of processes have a port.
        || word.strip_suffix(':').is_some_and(|it| it.parse::<std::net::IpAddr>().is_ok())
        || has_run_of(|it| it.is_ascii_alphanumeric())
        || has_run_of(|it| it.is_ascii_hexdigit() || it == '-')
}

/// Drops the levels below INFO, which may show messages, and lines without a level.
pub fn log(text: &str) -> String {
    let lines = text.lines().map(|line| json_as_text(line).unwrap_or_else(|| line.to_owned()));
    lines
        .filter(|line| matches!(line.split_whitespace().nth(1), Some("INFO" | "WARN" | "ERROR")))
        .map(|line| mask(&line) + "\n")
        .collect()
}

fn json_as_text(line: &str) -> Option<String> {
    let mut fields: serde_json::Map<String, Value> = serde_json::from_str(line).ok()?;
    let plain = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let head = ["timestamp", "level", "message"].map(|key| fields.remove(key).unwrap_or_default());
    let rest = fields.iter().map(|(key, value)| format!("{key}={}", plain(value)));
    Some(head.iter().map(plain).chain(rest).collect::<Vec<_>>().join(" "))
}

/// Masks the values of labels, and drops what institutions owe each other.
pub fn metrics(text: &str) -> String {
    let lines = text.split_inclusive('\n');
    let text: String = lines.filter(|it| !it.contains("tributary_clearing_")).collect();
    let parts = text.split('"').zip([false, true].into_iter().cycle());
    let parts = parts.map(|(part, is_label)| if is_label { mask(part) } else { part.to_owned() });
    parts.collect::<Vec<_>>().join("\"")
}

pub fn status(key: &str, value: &mut Value) {
    match value {
        Value::String(text) if key == "alarm" => *text = HIDDEN.to_owned(),
        Value::String(text) => *text = mask(text),
        Value::Array(items) => items.iter_mut().for_each(|it| status(key, it)),
        Value::Object(fields) => fields.iter_mut().for_each(|(key, it)| status(key, it)),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// In a gateway's tables, even keys and numbers can be private, such as the thresholds of alerts.
pub fn setting(key: &str, value: &mut toml::Value, keeps_tables: bool) {
    match value {
        toml::Value::Integer(_) | toml::Value::Float(_) | toml::Value::Boolean(_) => {}
        toml::Value::String(text) if PUBLIC_SETTINGS.contains(&key) => *text = mask(text),
        toml::Value::Array(items) => items.iter_mut().for_each(|it| setting(key, it, keeps_tables)),
        toml::Value::Table(table) if keeps_tables => {
            table.iter_mut().for_each(|(key, it)| setting(key, it, true));
        }
        _ => *value = toml::Value::String(HIDDEN.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn logs_lose_ids_urls_and_quotations() {
        let public = "2027-01-02T20:50:00.123456Z  WARN charlie-hf-aggregator-2 at 10.0.0.1:8101:";
        for private in [
            tributary_client::new_payment_id().to_string().as_str(),
            "account=tr1qpzryxgftvdwsjnkhcemualqpzryxgft",
            "tributary:merchant/1/ann",
            "192.0.2.7:",
            "postgres://ann:secret@host/db",
            "pkcs11:object=a?pin-value=1234",
            r#""Ann \"Nan\" Lee""#,
            "\"Ann Lee",
        ] {
            assert_eq!(log(&format!("{public} {private}")), format!("{public} {HIDDEN}\n"));
        }
        assert_eq!(log("T DEBUG Ann\nAnn\nT ERROR 3 | pin = 1"), "T ERROR 3 | [hidden]\n");
        let line = json!({"timestamp": "T", "level": "INFO", "message": "to a@b", "chain": 1});
        assert_eq!(log(&line.to_string()), "T INFO to [hidden] chain=1\n");
    }

    #[test]
    fn status_and_metrics_lose_free_texts() {
        let with = |it: &str| json!({"alarm": it, "a": [format!("alarm: {it}"), format!("{ENDED_WITH}{it}")]});
        let mut document = with("Ann Lee");
        status("", &mut document);
        assert_eq!(document, with(HIDDEN));
        assert_eq!(metrics("tributary_clearing_position -5\nm 2\n"), "m 2\n");
        assert_eq!(metrics(r#"m{a="1",b="s3://c"} 2"#), r#"m{a="1",b="[hidden]"} 2"#);
    }
}
