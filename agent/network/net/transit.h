/* The mark without which a packet does not pass an interface of os_transit.h. */
#ifndef COVEY_NET_TRANSIT_H
#define COVEY_NET_TRANSIT_H

#define TRANSIT_MARK 0x02000000U
#define TRANSIT_SET_MARK "meta mark set meta mark or 0x02000000" /* before the routing decision */

#endif
