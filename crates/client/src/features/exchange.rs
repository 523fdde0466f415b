//! The prices of dealers, the best path between two currencies, and firm quotes. None of it moves money.
//!
//! The ledger tells which dealers there are. Each answers messages under a topic of its own, so every gateway and every
//! command can keep a book without a further server.
//!
//! ```no_run
//! # use tributary_client::{AccountId, Amount, Client, market::{Market, QuoteRequest, Wanted}};
//! # async fn example(client: Client, ann: AccountId, shop: AccountId) -> Result<(), Box<dyn std::error::Error>> {
//! let wanted = Wanted::Receive(Amount::new(10_000));
//! let request = QuoteRequest { payer: ann, payee: shop, from: "GBP".parse()?, to: "EUR".parse()?, wanted };
//! let offer = Market::new(&client).quote(&request).await?;
//! println!("100.00 EUR cost {}", client.money(offer.sent().amount, offer.sent().asset));
//! client.send(offer.request()).await?;
//! # Ok(())
//! # }
//! ```

mod book;
mod dealer;
pub(crate) mod exchanges;
mod offer;
mod protocol;
mod quoting;
mod rate;
mod rates_file;
mod rates_xml;

pub use tributary_chain::quote::{
    DEALER_KEY_ACCOUNTS_MAX, QUOTE_MS_MAX, Quote, QuoteSide, SignedQuote,
};
pub use tributary_chain::terms::QUOTES_MAX;

pub use self::book::{Book, DealerId, DealerPrices, Path, Step};
pub use self::dealer::{Dealer, DealerAccount, DealerError, ReferenceRates};
pub use self::offer::{Offer, OfferTextError};
pub use self::protocol::{DealerQuestion, PRICES_MAX, Price, PriceList, QuoteRequest, Wanted};
pub use self::quoting::{Market, QuoteError};
pub use self::rate::{Rate, RateTextError};
pub use self::rates_file::{DayRates, RATES_FILE_BYTES_MAX, RatesFileError, SelectedRates};
