summary: smartbiz, orders, web, batch and monitoring together
needs: [smartbiz, orders, web, batch, monitoring]
