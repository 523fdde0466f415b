//! Number formats, as far as they make a name or reference of a number: `000000`, `"INV-"0000`.

/// A spreadsheet takes no longer format.
const CODE_BYTES_MAX: usize = 1_024;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Token {
    /// A digit, or a zero where the number has none.
    Zero,
    /// A digit, if the number has one.
    Digit,
    Point,
    /// The number as it is.
    General,
    Text(char),
    /// A letter of a date, or a sign that changes the number or depends on the language.
    Special(char),
}

/// The tokens for numbers above zero.
fn tokens(code: &str) -> Vec<Token> {
    let (mut tokens, mut rest) = (Vec::new(), code.chars());
    while let Some(next) = rest.next() {
        let word = rest.as_str().get(.."eneral".len());
        match next {
            ';' => break,
            '0' => tokens.push(Token::Zero),
            '#' | '?' => tokens.push(Token::Digit),
            '.' => tokens.push(Token::Point),
            '"' => tokens.extend(rest.by_ref().take_while(|it| *it != '"').map(Token::Text)),
            '\\' => tokens.extend(rest.next().map(Token::Text)),
            // A gap as wide as the next character, or a filling with it.
            '_' | '*' => _ = rest.next(),
            '[' => {
                let inside: String = rest.by_ref().take_while(|it| *it != ']').collect();
                let first = inside.chars().next().map(|it| it.to_ascii_lowercase());
                match first {
                    Some('$') => tokens
                        .extend(inside[1..].chars().take_while(|it| *it != '-').map(Token::Text)),
                    Some('<' | '>' | '=') => tokens.push(Token::Special('[')),
                    Some('h') => tokens.push(Token::Special('h')),
                    _ => {}
                }
            }
            'G' | 'g' if word.is_some_and(|it| it.eq_ignore_ascii_case("eneral")) => {
                rest.nth("eneral".len() - 1);
                tokens.push(Token::General);
            }
            '@' => tokens.push(Token::General),
            _ if ",%/dehmsy".contains(next.to_ascii_lowercase()) => {
                tokens.push(Token::Special(next.to_ascii_lowercase()));
            }
            _ => tokens.push(Token::Text(next)),
        }
    }
    tokens
}

pub fn shows_date_and_time(code: &str) -> (bool, bool) {
    let tokens = tokens(code);
    let has = |letters: [char; 2]| letters.iter().any(|it| tokens.contains(&Token::Special(*it)));
    (has(['d', 'y']), has(['h', 's']))
}

/// `number` has digits and perhaps a point. `None` if it stays as it is: nothing is rounded, and
/// groups of thousands are not written.
pub fn apply(code: &str, number: &str, point: char) -> Option<String> {
    let is_plain = number.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    if code == "General" || code.len() > CODE_BYTES_MAX || !is_plain {
        return None;
    }
    let tokens = tokens(code);
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let is_digit = |token: &&Token| matches!(token, Token::Zero | Token::Digit);
    let (before, after) =
        tokens.split_at(tokens.iter().position(|it| *it == Token::Point).unwrap_or(tokens.len()));
    let mut places = before.iter().filter(is_digit).count();
    let is_general = tokens.contains(&Token::General);
    let is_exact =
        is_general || places > 0 && fraction.len() <= after.iter().filter(is_digit).count();
    if !is_exact || tokens.iter().any(|it| matches!(it, Token::Special(_))) {
        return None;
    }
    let (mut text, mut whole, mut fraction) =
        (String::new(), whole.trim_start_matches('0'), fraction.chars());
    for (at, token) in tokens.iter().enumerate() {
        let zero = (*token == Token::Zero).then_some('0');
        match *token {
            Token::Zero | Token::Digit if at >= before.len() => {
                text.extend(fraction.next().or(zero))
            }
            Token::Zero | Token::Digit => {
                places -= 1;
                // The first place also takes the digits for which the format has none.
                let (own, later) = whole.split_at(whole.len().saturating_sub(places));
                text.extend(own.chars().chain(zero.filter(|_| own.is_empty())));
                whole = later;
            }
            Token::Point => text.push(point),
            Token::General => {
                text.extend(number.chars().map(|it| if it == '.' { point } else { it }))
            }
            Token::Text(character) | Token::Special(character) => text.push(character),
        }
    }
    Some(text).filter(|text| !text.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_format_adds_zeros_and_text_but_changes_no_digit() {
        for (code, number, expected) in [
            ("000000", "42", Some("000042")),
            ("000", "123456", Some("123456")),
            ("0000", "0", Some("0000")),
            (r#""INV-"0000"#, "42", Some("INV-0042")),
            (r"\A000\-00;[Red]0", "1234", Some("A012-34")),
            ("[Blue]00-00_)", "7", Some("00-07")),
            ("0.00", "1.1", Some("1.10")),
            (r#""No. "General"#, "1.5", Some("No. 1.5")),
            ("@", "42", Some("42")),
            ("0", "42.5", None),
            ("#,##0", "1234", None),
            ("0%", "1", None),
            ("0.00E+00", "1234", None),
            ("[<100]00;0000", "5", None),
            ("0000", "-5", None),
            (";;;", "5", None),
        ] {
            assert_eq!(apply(code, number, '.').as_deref(), expected, "{code}");
        }
    }
}
