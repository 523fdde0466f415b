//! Commands as releases 0.1 to 0.3 spelled them, such as `merchant m1` for `merchants show m1`.
//!
//! Their words are replaced before the command line is parsed. So they work like the new forms,
//! and appear in no help, manual page or completion. Where a line can be read both ways, the old
//! meaning holds: `holds show` is about a customer named "show".

use std::ffi::OsString;

pub struct OldForm {
    pub old: &'static str,
    pub new: &'static str,
    pub rest: Rest,
}

/// What follows the words of an old form.
#[derive(Clone, Copy)]
pub enum Rest {
    /// Anything. The text names the arguments for the reference.
    Any(&'static str),
    /// One of [`CHANGES`] and a name. A verb without a name is itself the name.
    Change,
    /// Options at most.
    Options,
    /// One name, and nothing else.
    Name,
    /// Currency codes, or nothing. No verb is a valid code.
    Currencies,
}

/// The first form that fits applies.
pub const OLD_FORMS: &[OldForm] = &[
    OldForm { old: "payment", new: "payments show", rest: Rest::Any("ID") },
    OldForm { old: "hold", new: "holds create", rest: Rest::Any("CUSTOMER MERCHANT AMOUNT") },
    OldForm { old: "capture", new: "holds capture", rest: Rest::Any("ID") },
    OldForm { old: "void", new: "holds void", rest: Rest::Any("ID") },
    OldForm { old: "holds", new: "holds list", rest: Rest::Name },
    OldForm { old: "account", new: "customers", rest: Rest::Change },
    OldForm { old: "account", new: "customers show", rest: Rest::Any("NAME") },
    OldForm { old: "merchant", new: "merchants", rest: Rest::Change },
    OldForm { old: "merchant", new: "merchants show", rest: Rest::Any("NAME") },
    OldForm { old: "merchants", new: "merchants list", rest: Rest::Options },
    OldForm { old: "statement", new: "merchants statement", rest: Rest::Any("NAME") },
    OldForm { old: "names", new: "names list", rest: Rest::Options },
    OldForm { old: "verify", new: "proofs verify", rest: Rest::Any("PROOF") },
    OldForm { old: "institutions", new: "institutions list", rest: Rest::Options },
    OldForm { old: "institution", new: "institutions list", rest: Rest::Options },
    OldForm { old: "assets", new: "assets list", rest: Rest::Options },
    OldForm { old: "asset", new: "assets list", rest: Rest::Options },
    OldForm { old: "api keys", new: "api-keys list", rest: Rest::Options },
    OldForm { old: "chains", new: "chains list", rest: Rest::Options },
    OldForm { old: "operations", new: "operations list", rest: Rest::Options },
    OldForm { old: "rules", new: "rules show", rest: Rest::Options },
    OldForm { old: "rates", new: "rates list", rest: Rest::Currencies },
    OldForm { old: "accounts", new: "customers", rest: Rest::Any("VERB") },
    OldForm { old: "chain", new: "chains", rest: Rest::Any("VERB") },
    OldForm { old: "validator", new: "validators", rest: Rest::Any("VERB") },
    OldForm { old: "policy", new: "policies", rest: Rest::Any("VERB") },
    OldForm { old: "dealer", new: "dealers", rest: Rest::Any("VERB") },
    OldForm { old: "orders", new: "legal-orders", rest: Rest::Any("VERB") },
    OldForm { old: "alerts", new: "aml-alerts", rest: Rest::Any("VERB") },
    OldForm { old: "hits", new: "screening-hits", rest: Rest::Any("VERB") },
    OldForm { old: "people", new: "team", rest: Rest::Any("VERB") },
    OldForm { old: "api keys", new: "api-keys", rest: Rest::Any("VERB") },
];

const CHANGES: [&str; 6] = ["open", "freeze", "unfreeze", "reopen", "close", "float"];
const HOLD_VERBS: [&str; 5] = ["create", "capture", "void", "list", "show"];
/// They may stand anywhere, and each has a value.
const GLOBAL_OPTIONS: [&str; 3] = ["--cluster", "--output", "--format"];
/// It may stand anywhere too, and has a value only after `=`.
const GLOBAL_FLAG: &str = "--observer";
const LIST_OPTIONS: [&str; 2] = ["--settled", "--no-loadtest"];

/// The same command in its new form. The first argument is the program's name.
pub fn translate(mut arguments: Vec<OsString>) -> Vec<OsString> {
    let (places, words) = without_global_options(&arguments);
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    if let Some(count) = ignored_list_options(&words) {
        for place in places[1..=count].iter().rev() {
            arguments.remove(*place);
        }
        return arguments;
    }
    let is_help = words.first() == Some(&"help");
    let start = usize::from(is_help);
    for OldForm { old, new, rest } in OLD_FORMS {
        let old: Vec<&str> = old.split(' ').collect();
        let Some(following) = words[start..].strip_prefix(old.as_slice()) else { continue };
        // `help merchants` is about all verbs.
        if rest.fits(following) && (!is_help || matches!(rest, Rest::Any(_))) {
            for place in places[start + 1..start + old.len()].iter().rev() {
                arguments.remove(*place);
            }
            let place = places[start];
            arguments.splice(place..=place, new.split(' ').map(OsString::from));
            break;
        }
    }
    arguments
}

impl Rest {
    fn fits(self, words: &[&str]) -> bool {
        let asks_for_help = |word: &str| matches!(word, "--help" | "-h");
        match (self, words) {
            (Self::Any(_), _) | (Self::Options, []) | (Self::Name, ["--", _]) => true,
            (Self::Change, [verb, ..]) => {
                let names_or_asks =
                    |pair: &[&str]| is_name(pair[0], pair[1]) || asks_for_help(pair[1]);
                CHANGES.contains(verb) && words.windows(2).any(names_or_asks)
            }
            (Self::Options, [first, ..]) => is_option(first) && !asks_for_help(first),
            // `holds list` itself finds out whether a customer has that name.
            (Self::Name, ["list"]) => false,
            (Self::Name, [name] | [name, "--"]) => !is_option(name),
            (Self::Name, [name, last]) => {
                asks_for_help(last) && !is_option(name) && !HOLD_VERBS.contains(name)
            }
            (Self::Currencies, _) => {
                !matches!(words, ["list" | "show" | "help" | "--help" | "-h", ..])
            }
            (Self::Change | Self::Name, _) => false,
        }
    }
}

/// The words after the program's name, and the place of each in `arguments`.
pub fn without_global_options(arguments: &[OsString]) -> (Vec<usize>, Vec<String>) {
    let words = arguments.iter().map(|word| word.to_string_lossy().into_owned());
    let (mut words, mut kept) = (words.enumerate().skip(1), Vec::new());
    while let Some((place, word)) = words.next() {
        if word == "--" {
            kept.push((place, word));
            kept.extend(words.by_ref());
        } else if GLOBAL_OPTIONS.contains(&word.as_str()) {
            words.next();
        } else if !word.split_once('=').is_some_and(|(name, _)| GLOBAL_OPTIONS.contains(&name))
            && word.split('=').next() != Some(GLOBAL_FLAG)
        {
            kept.push((place, word));
        }
    }
    kept.into_iter().unzip()
}

/// Release 0.2 accepts `merchants --settled open m1`, and ignores the option. Returns how many
/// such options stand before the verb.
fn ignored_list_options(words: &[&str]) -> Option<usize> {
    let ["merchants", rest @ ..] = words else { return None };
    let count = rest.iter().take_while(|word| LIST_OPTIONS.contains(word)).count();
    (count > 0 && CHANGES.contains(rest.get(count)?)).then_some(count)
}

fn is_option(word: &str) -> bool {
    word.starts_with('-') && word != "-"
}

/// Whether `word` is neither an option nor the value of one. Every option of a change has a value.
fn is_name(before: &str, word: &str) -> bool {
    let is_value = is_option(before) && !before.contains('=');
    before == "--" || !(is_value || is_option(word))
}
