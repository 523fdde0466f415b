//! The parsers' messages in the words of JSON, without the names of Rust's types.

const BEGINNINGS: [(&str, &str); 7] = [
    ("invalid type: map,", "invalid type: object,"),
    ("invalid type: sequence,", "invalid type: array,"),
    ("invalid type: floating point", "invalid type: number"),
    ("unknown variant", "unknown value"),
    ("invalid digit found in string", "expected a whole number, in digits only"),
    ("cannot parse integer from empty string", "it is empty, expected a whole number"),
    ("number too large to fit in target type", "the number is too large"),
];
const EXPECTED: &str = ", expected ";
const PLACE: &str = " at line ";

pub fn plain(message: &str) -> String {
    let reworded = |(rust, json)| Some(format!("{json}{}", message.strip_prefix(rust)?));
    let message = BEGINNINGS.into_iter().find_map(reworded).unwrap_or_else(|| message.to_owned());
    let Some((found, rest)) = message.rsplit_once(EXPECTED) else { return message };
    let (expected, place) = rest.split_at(rest.rfind(PLACE).unwrap_or(rest.len()));
    let up_to = |most: u32| format!("a whole number from 0 to {most}");
    let expected = match expected {
        "u8" => up_to(u8::MAX.into()),
        "u16" => up_to(u16::MAX.into()),
        "u32" => up_to(u32::MAX),
        "u64" | "usize" => "a whole number that is not negative, of at most 19 digits".to_owned(),
        "unit" => "a string in place of the object".to_owned(),
        "a sequence" => "an array".to_owned(),
        other if other.starts_with("struct ") || other == "a map" => "an object".to_owned(),
        other => other.to_owned(),
    };
    format!("{found}{EXPECTED}{expected}{place}")
}

/// The field that is missing or given twice. The parser's own path ends before it.
pub fn named_field(message: &str) -> Option<&str> {
    let mut beginnings = ["missing field `", "duplicate field `"].into_iter();
    Some(beginnings.find_map(|it| message.strip_prefix(it))?.split_once('`')?.0)
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;

    use super::*;

    #[derive(Debug, Deserialize)]
    #[expect(dead_code, reason = "only its errors are read")]
    struct Sample {
        chain: Option<u16>,
        limit: Option<usize>,
        legs: Option<Vec<Sample>>,
        name: Option<String>,
    }

    #[test]
    fn no_message_names_a_type_of_rust() {
        for (json, said) in [
            (
                r#"{"chain": "1"}"#,
                "string \"1\", expected a whole number from 0 to 65535 at line 1",
            ),
            (r#"{"limit": 1.5}"#, "number `1.5`, expected a whole number that is not negative"),
            (r#"{"legs": {}}"#, "invalid type: object, expected an array at"),
            (r#"{"legs": [1]}"#, "expected an object at"),
            (r#"{"legs": [[]]}"#, "expected an object at"),
            (r#"{"name": []}"#, "invalid type: array, expected a string"),
            (r#"{"chain": ", expected u8"}"#, "\", expected u8\", expected a whole number from"),
        ] {
            let message = plain(&serde_json::from_str::<Sample>(json).unwrap_err().to_string());
            assert!(message.contains(said), "{message}");
        }
        for (query, said) in [
            ("limit=x", "expected a whole number, in digits only"),
            ("limit=", "it is empty, expected a whole number"),
            ("chain=70000", "the number is too large"),
        ] {
            let error = serde_urlencoded::from_str::<Sample>(query).unwrap_err();
            assert_eq!(plain(&error.to_string()), said);
        }
    }
}
