//! Compares today's output with that of an earlier version: fields are kept, and new ones follow.

use serde_json::Value;

/// Everything in `old` is in `new`, apart from the fields named in `except`.
pub fn check_json(old: &Value, new: &Value, except: &[&str], at: &str) {
    match (old, new) {
        (Value::Object(old), Value::Object(new)) => {
            for (key, value) in old.iter().filter(|(key, _)| !except.contains(&key.as_str())) {
                let at = format!("{at}: {key}");
                check_json(value, new.get(key).unwrap_or(&Value::Null), except, &at);
            }
        }
        (Value::Array(old), Value::Array(new)) if old.len() == new.len() => {
            for (index, (old, new)) in old.iter().zip(new).enumerate() {
                check_json(old, new, except, &format!("{at} {index}"));
            }
        }
        _ => assert_eq!(old, new, "{at}"),
    }
}

/// Both have the same rows in the same order, and each row of `new` begins with that of `old`.
pub fn check_csv(old: &str, new: &str) {
    assert_eq!(old.lines().count(), new.lines().count(), "{old}\n{new}");
    for (old, new) in old.lines().zip(new.lines()) {
        assert!(new == old || new.starts_with(&format!("{old},")), "{old}\n{new}");
    }
}
