#include "workloads/smartbiz-api/sheets/heading.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#define PLAIN_MAX 48

/* Normalized headings, each between spaces: only lower-case letters and digits, with ae for ä. */
static const char *const names[HEADING_UNKNOWN] = {
    [HEADING_ID] = " id ",
    [HEADING_VERSION] = " version ",
    [HEADING_UNUSED] = " createdat created angelegt angelegtam updatedat updated changed "
                       "geaendert geaendertam ",
    [HEADING_SKU] = " sku number no itemnumber itemno itemcode articlenumber articleno "
                    "productnumber productno productcode partnumber partno nummer nr "
                    "artikelnummer artikelnr artikelno artikelcode artnummer artnr produktnummer "
                    "produktnr bestellnummer bestellnr ",
    [HEADING_NAME] = " name title item itemname article articlename product productname titel "
                     "artikel artikelname artikelbezeichnung bezeichnung produkt produktname "
                     "produktbezeichnung ",
    [HEADING_DESCRIPTION] = " description details beschreibung artikelbeschreibung "
                            "produktbeschreibung langtext ",
    [HEADING_PRICE_CENTS] = " pricecents priceincents preiscent preisincent ",
    [HEADING_PRICE] = " price unitprice salesprice sellingprice retailprice preis einzelpreis "
                      "stueckpreis verkaufspreis vkpreis vk bruttopreis preisbrutto vkbrutto ",
    [HEADING_CURRENCY] = " currency currencycode waehrung ",
    [HEADING_STOCK] = " stock instock stockquantity stocklevel onhand quantity qty inventory "
                      "bestand lagerbestand istbestand lager vorrat menge anzahl stueckzahl ",
    [HEADING_MIN_STOCK] = " minstock minimumstock minimum reorderlevel reorderpoint "
                          "mindestbestand minbestand mindestmenge meldebestand ",
};

/* The same for customers. */
static const char *const customer_names[HEADING_UNKNOWN] = {
    [HEADING_NAME] = " name fullname customer customername displayname contact kunde kundenname ",
    [HEADING_FIRST_NAME] = " firstname givenname forename vorname ",
    [HEADING_LAST_NAME] = " lastname surname familyname nachname familienname ",
    [HEADING_COMPANY] = " company companyname organization organisation firma firmenname ",
    [HEADING_EMAIL] = " email mail emailaddress email1value emailadresse mailadresse ",
    [HEADING_PHONE] = " phone phonenumber phone1value telephone tel telefon telefonnummer telnr ",
    [HEADING_MOBILE] = " mobile mobilephone cellphone mobil mobiltelefon handy handynummer ",
    [HEADING_ADDRESS] = " address postaladdress billingaddress anschrift adresse ",
    [HEADING_STREET] = " street streetaddress strasse str strassenr strassehausnummer ",
    [HEADING_HOUSE] = " housenumber hausnummer hausnr ",
    [HEADING_POSTCODE] = " postcode postalcode zip zipcode plz postleitzahl ",
    [HEADING_CITY] = " city town ort stadt wohnort plzort ",
    [HEADING_COUNTRY] = " country land ",
};

/* Currency suffixes of a price heading: "Preis in €", "price_chf". */
static const struct {
    const char *end;
    const char *code;
} currencies[] = {
    {"ineur", "EUR"}, {"ineuro", "EUR"}, {"eur", "EUR"}, {"euro", "EUR"},  {"inchf", "CHF"},
    {"chf", "CHF"},   {"inusd", "USD"},  {"usd", "USD"}, {"ingbp", "GBP"}, {"gbp", "GBP"},
};

static const struct {
    const char *from;
    const char *to;
} letters[] = {
    {"ä", "ae"},       {"Ä", "ae"},       {"ö", "oe"},       {"Ö", "oe"},  {"ü", "ue"},
    {"Ü", "ue"},       {"ß", "ss"},       {"€", "eur"},      {"£", "gbp"}, {"$", "usd"},
    {"a\u0308", "ae"}, {"o\u0308", "oe"}, {"u\u0308", "ue"}, /* decomposed, as macOS writes them */
    {"A\u0308", "ae"}, {"O\u0308", "oe"}, {"U\u0308", "ue"},
};

/* False: the result is empty, or too long to be a known heading. */
static bool normalize_heading(const char *text, char plain[PLAIN_MAX])
{
    size_t len = 0;

    while (*text != '\0') {
        const char *piece = NULL;
        char own[2] = {0};
        size_t step = 1;
        for (size_t i = 0; i < sizeof letters / sizeof letters[0] && piece == NULL; i++) {
            if (strncmp(text, letters[i].from, strlen(letters[i].from)) != 0)
                continue;
            piece = letters[i].to;
            step = strlen(letters[i].from);
        }
        if (piece == NULL) {
            own[0] = *text >= 'A' && *text <= 'Z' ? (char)(*text | 0x20) : *text;
            if ((own[0] >= 'a' && own[0] <= 'z') || (own[0] >= '0' && own[0] <= '9'))
                piece = own;
            else
                piece = "";
        }
        if (len + strlen(piece) >= PLAIN_MAX)
            return false;
        memcpy(plain + len, piece, strlen(piece));
        len += strlen(piece);
        text += step;
    }
    plain[len] = '\0';
    return len > 0;
}

static enum heading find_heading(const char *const table[HEADING_UNKNOWN], const char *plain)
{
    char word[PLAIN_MAX + 2];
    int i = 0;

    snprintf(word, sizeof word, " %s ", plain);
    while (i < HEADING_UNKNOWN && (table[i] == NULL || strstr(table[i], word) == NULL))
        i++;
    return (enum heading)i;
}

enum heading heading_read(const char *text, char currency[4])
{
    char plain[PLAIN_MAX];
    enum heading found;
    size_t len;

    currency[0] = '\0';
    if (!normalize_heading(text, plain))
        return HEADING_UNKNOWN;
    found = find_heading(names, plain);
    len = strlen(plain);
    for (size_t i = 0; i < sizeof currencies / sizeof currencies[0] && found == HEADING_UNKNOWN;
         i++) {
        size_t end = strlen(currencies[i].end);
        if (len <= end || strcmp(plain + len - end, currencies[i].end) != 0)
            continue;
        plain[len - end] = '\0';
        if (find_heading(names, plain) == HEADING_PRICE) {
            found = HEADING_PRICE;
            memcpy(currency, currencies[i].code, 4);
        }
        memcpy(plain + len - end, currencies[i].end, end);
    }
    return found;
}

enum heading heading_read_customer(const char *text)
{
    char plain[PLAIN_MAX];
    enum heading own, common;

    if (!normalize_heading(text, plain))
        return HEADING_UNKNOWN;
    own = find_heading(customer_names, plain);
    common = find_heading(names, plain);
    return common == HEADING_ID || common == HEADING_VERSION || common == HEADING_UNUSED ? common
                                                                                         : own;
}
