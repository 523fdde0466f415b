//! Compiles a policy file, and names every mistake by its line.

use toml::de::DeTable;
use tributary_chain::policy::RULES_MAX;
use tributary_client::compliance::{
    Conditions, Consequence, FeeRate, PolicyError, PolicyId, PolicyVersion, RATE_UNIT, Rule,
    RuleError,
};
use tributary_client::{AccountClass, AccountId, Amount, AssetEntry, Signers};

use super::names::Names;
use super::values::{Field, Read, Wrong, fields, quoted};
use super::{FILE_BYTES_MAX, MISTAKES_MAX, Mistake, Mistakes, conditions, parse_percent};

const RULE_KEYS: [&str; 4] = ["name", "tests", "when", "then"];
const THEN: &str = "write \"refuse\", { fee = { … } } or { approval = { … } }";

/// The rules of a file. They pass [`PolicyVersion::validate`].
///
/// # Errors
/// The first [`MISTAKES_MAX`] mistakes.
pub fn compile(text: &str, names: &Names) -> Result<Vec<Rule>, Mistakes> {
    let mut reader = Reader { names, wrong: Vec::new() };
    let rules = reader.file(text);
    let mut wrong = reader.wrong;
    if wrong.is_empty() {
        return Ok(rules);
    }
    wrong.sort_by_key(|it| it.at);
    let line = |at: usize| 1 + text.bytes().take(at).filter(|it| *it == b'\n').count();
    let first = wrong.into_iter().take(MISTAKES_MAX);
    Err(Mistakes(first.map(|it| Mistake { line: line(it.at), text: it.text }).collect()))
}

/// The merchants that the fees of a file name. [`compile`] reports what is wrong with the file.
pub(super) fn merchants_in(text: &str) -> Vec<String> {
    let Ok(file) = parse(text) else { return Vec::new() };
    let rules = fields(&file).into_iter().filter_map(|it| it.value.as_array());
    let named = rules.flatten().take(RULES_MAX).filter_map(|rule| {
        let to = rule.get_ref().get("then")?.get_ref().get("fee")?.get_ref().get("to")?;
        Field { key: "to", at: 0, value: to.get_ref() }.text().ok().map(str::to_owned)
    });
    let mut named: Vec<_> = named.collect();
    named.sort_unstable();
    named.dedup();
    named
}

fn parse(text: &str) -> Read<DeTable<'_>> {
    if text.len() > FILE_BYTES_MAX {
        let text = format!("a policy file has at most {FILE_BYTES_MAX} bytes");
        return Err(Wrong { at: FILE_BYTES_MAX, text });
    }
    DeTable::parse(text).map(toml::Spanned::into_inner).map_err(|error| Wrong {
        at: error.span().map_or(0, |it| it.start),
        text: format!("this is no TOML: {}", error.message()),
    })
}

struct Reader<'a> {
    names: &'a Names,
    wrong: Vec<Wrong>,
}

impl Reader<'_> {
    fn file(&mut self, text: &str) -> Vec<Rule> {
        let Some(file) = self.keep(parse(text)) else { return Vec::new() };
        let [listed] = self.known(fields(&file), ["rule"]);
        let listed = listed.filter(|it| it.value.is_array()).ok_or_else(|| Wrong {
            at: listed.map_or(0, |it| it.at),
            text: "begin each rule with the line [[rule]]".to_owned(),
        });
        let listed = self.keep(listed.and_then(|it| it.each(Ok))).unwrap_or_default();
        if let Some(further) = listed.get(RULES_MAX) {
            self.wrong.push(further.wrong(PolicyError::RuleCount(listed.len())));
        }
        let mut rules = Vec::new();
        for field in listed.iter().take(RULES_MAX) {
            let rule = self.rule(*field, &rules);
            rules.extend(rule);
        }
        let Some(last) = listed.last().filter(|_| self.wrong.is_empty()) else { return rules };
        // The owner and the name change the size by a few bytes at most, so the longest count here.
        let name = "policy".parse().expect("it is a name");
        let policy = PolicyId { owner: Some(Default::default()), name };
        let version = PolicyVersion { policy, version: 1, rules };
        self.keep(version.validate().map_err(|error| last.wrong(error)));
        version.rules
    }

    fn rule(&mut self, rule: Field<'_>, earlier: &[Rule]) -> Option<Rule> {
        let (mistakes, listed) = (self.wrong.len(), self.keep(rule.table("[[rule]]"))?);
        let [name, tests, when, then] = self.known(listed, RULE_KEYS);
        let needed =
            |field: Option<_>, key| field.ok_or_else(|| rule.wrong(format!("{key} is missing")));
        let name = self.keep(needed(name, "name").and_then(|field: Field<'_>| {
            let name = field.parsed()?;
            match earlier.iter().any(|it| it.name == name) {
                true => Err(field.wrong(RuleError::RepeatedName)),
                false => Ok(name),
            }
        }));
        let when = self.keep(needed(when, "when"))?;
        let listed = self.keep(when.table("{ currency = \"GBP\" }"))?;
        let asset = self.keep(conditions::currency(&listed, self.names))?;
        let mut read = Conditions::default();
        for field in &listed {
            self.keep(conditions::set(&mut read, *field, asset, self.names));
        }
        let tests = self.keep(conditions::tested(tests, &listed));
        if let Some((kind, tests)) = listed.iter().find(|it| it.key == "kind").zip(tests) {
            self.keep(conditions::check_kinds(*kind, read.kinds, tests));
        }
        let then = self.keep(needed(then, "then"))?;
        let consequence = self.consequence(then, asset);
        let rule = Rule { name: name?, tests: tests?, when: read, then: consequence? };
        if self.wrong.len() == mistakes {
            self.keep(rule.validate().map_err(|error| match error {
                RuleError::NeverApplies | RuleError::LongList | RuleError::NoAsset => {
                    when.wrong(error)
                }
                _ => then.wrong(error),
            }));
        }
        Some(rule)
    }

    fn consequence(&mut self, then: Field<'_>, asset: Option<&AssetEntry>) -> Option<Consequence> {
        let read = match then.table("").as_deref() {
            Ok(&[fee]) if fee.key == "fee" => self.fee(fee, asset).map(Consequence::Fee),
            Ok(&[it]) if it.key == "approval" => self.approval(it).map(Consequence::Approval),
            _ if then.value.as_str() == Some("refuse") => Ok(Consequence::Refuse),
            _ => Err(then.wrong(THEN)),
        };
        self.keep(read)
    }

    fn fee(&mut self, fee: Field<'_>, asset: Option<&AssetEntry>) -> Read<FeeRate> {
        let listed = fee.table("{ to = \"fees\", fixed = \"0.10\", rate = \"0.5%\" }")?;
        let [to, fixed, rate, most] = self.known(listed, ["to", "fixed", "rate", "at_most"]);
        let asset = asset.ok_or_else(|| fee.wrong("a fee needs `currency` in `when`"))?;
        let mut amount = |field: Option<Field<'_>>| self.keep(field?.amount(Some(asset)));
        let (fixed, most) = (amount(fixed).unwrap_or(Amount::ZERO), amount(most));
        let rate = rate.and_then(|field| {
            let rate = field.text().ok().and_then(|it| parse_percent(it, RATE_UNIT));
            let rule = "write \"0%\" to \"100%\", with at most 4 decimals";
            self.keep(rate.ok_or_else(|| field.wrong(rule)))
        });
        let to = to.ok_or_else(|| fee.wrong("name its merchant by `to`"))?;
        Ok(FeeRate { merchant: self.merchant(to, asset)?, fixed, rate: rate.unwrap_or(0), most })
    }

    fn merchant(&self, field: Field<'_>, asset: &AssetEntry) -> Read<AccountId> {
        let text = field.text()?;
        match self.names.merchants.iter().find(|it| it.text == text) {
            Some(found) if found.asset == asset.id => Ok(found.id),
            Some(_) => Err(field.wrong(format!("{} takes no {}", quoted(text), asset.code))),
            // An id has a checksum, and its merchant can be opened later.
            None => (text.parse().ok())
                .filter(|it: &AccountId| it.class() == AccountClass::Hf)
                .ok_or_else(|| field.wrong(format!("there is no merchant {}", quoted(text)))),
        }
    }

    fn approval(&mut self, approval: Field<'_>) -> Read<Signers> {
        let listed = approval.table("{ keys = [\"…\", \"…\"], threshold = 1 }")?;
        let [keys, threshold] = self.known(listed, ["keys", "threshold"]);
        let keys = keys.ok_or_else(|| approval.wrong("name its signers by `keys`"))?;
        let keys = keys.each(Field::parsed)?;
        let all = u16::try_from(keys.len()).unwrap_or(u16::MAX);
        let threshold = threshold.map_or(Ok(all), Field::parsed)?;
        Ok(Signers { keys, threshold, reset_delay_ms: None })
    }

    /// The field of each key. Any other is a mistake.
    fn known<'f, const N: usize>(
        &mut self,
        listed: Vec<Field<'f>>,
        keys: [&str; N],
    ) -> [Option<Field<'f>>; N] {
        let unknown = listed.iter().filter(|it| !keys.contains(&it.key));
        self.wrong.extend(unknown.take(MISTAKES_MAX).map(|it| it.unknown(&keys)));
        keys.map(|key| listed.iter().find(|it| it.key == key).copied())
    }

    fn keep<T>(&mut self, read: Read<T>) -> Option<T> {
        read.map_err(|wrong| self.wrong.push(wrong)).ok()
    }
}
