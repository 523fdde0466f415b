//! The currencies, institutions and merchants that a policy file can name.

use tributary_chain::policy::RULES_MAX;
use tributary_client::compliance::{Consequence, Rule};
use tributary_client::{
    AccountClass, AccountId, AskError, AssetEntry, AssetId, Client, InstitutionEntry,
};
use tributary_verifier::words::{find_institution, institution};

/// Without names, a file is written with numbers and ids, for people to read only.
#[derive(Debug, Clone, Default)]
pub struct Names {
    pub assets: Vec<AssetEntry>,
    pub institutions: Vec<InstitutionEntry>,
    pub merchants: Vec<NamedMerchant>,
}

#[derive(Debug, Clone)]
pub struct NamedMerchant {
    /// `NAME`, `INSTITUTION/NAME` or the id.
    pub text: String,
    pub id: AccountId,
    pub asset: AssetId,
}

impl Names {
    /// With those of these merchants that exist.
    pub(super) async fn with_merchants(
        client: &Client,
        texts: Vec<String>,
    ) -> Result<Self, AskError> {
        let (assets, institutions) = tokio::try_join!(client.assets(), client.institutions())?;
        let mut names = Self { assets, institutions, merchants: Vec::new() };
        for text in texts {
            let found = names.find_merchant(client, text).await?;
            names.merchants.extend(found);
        }
        Ok(names)
    }

    pub(crate) async fn of_rules(client: &Client, rules: &[Rule]) -> Result<Self, AskError> {
        let mut names = Self::with_merchants(client, Vec::new()).await?;
        for rule in rules.iter().take(RULES_MAX) {
            let Consequence::Fee(fee) = &rule.then else { continue };
            // A proposal can have rules that no chain has validated.
            if !fee.merchant.is_merchant() || names.merchants.iter().any(|it| it.id == fee.merchant)
            {
                continue;
            }
            let Some(profile) = client.merchant_profile(fee.merchant).await? else { continue };
            // The file must mean the same to every institution.
            let text = match &names.institutions[..] {
                [_] => profile.name.to_string(),
                all => format!("{}/{}", institution(fee.merchant.institution(), all), profile.name),
            };
            let found = names.find_merchant(client, text).await?;
            names.merchants.extend(found.filter(|it| it.id == fee.merchant));
        }
        Ok(names)
    }

    async fn find_merchant(
        &self,
        client: &Client,
        text: String,
    ) -> Result<Option<NamedMerchant>, AskError> {
        let qualified = text.split_once('/').and_then(|(owner, name)| {
            Some((find_institution(owner, &self.institutions).ok()?, name))
        });
        let (owner, name) = qualified.unwrap_or((client.institution(), &text));
        let candidates = match (text.parse::<AccountId>(), name.parse()) {
            (Ok(id), _) => vec![id],
            (_, Ok(name)) => client.candidates_at(owner, AccountClass::Hf, &name),
            _ => Vec::new(),
        };
        for id in candidates.into_iter().filter(|it| it.class() == AccountClass::Hf) {
            if let Some(profile) = client.merchant_profile(id).await? {
                return Ok(Some(NamedMerchant { text, id, asset: profile.asset }));
            }
        }
        Ok(None)
    }
}
